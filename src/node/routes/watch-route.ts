import { formatStreamLine } from '../../client/protocol/command-lines.ts';
import type { WatchLine } from '../../client/protocol/schema.ts';
import { encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { INDEX_MAX, KEY_BYTES_MAX } from '../../lib/limits.ts';
import { TurnQueue } from '../../lib/turn-queue.ts';
import { isSmall } from '../../net/http/large-responses.ts';
import {
  NDJSON_CONTENT_TYPE,
  type RouteRequest,
  type StreamedRouteResponse,
  toErrorBody,
} from '../../net/http/route.ts';
import { systemClock } from '../../raft/clock.ts';
import { type LogIndex, logIndex } from '../../raft/model/brands.ts';
import type { Watch, WatchNews } from '../../raft/service.ts';
import type { Change, ChangeSelector } from '../../raft/state-machine.ts';
import type { StoreService } from './scoped-store.ts';

/** Shared by all watches, because one large transaction can wake hundreds of them. */
const formatQueue = new TurnQueue(systemClock);

/** A long line is bytes, which all sockets can share. Short lines are text, which is cheaper to join. */
type EncodedLine = Uint8Array | string;

/** Each change is encoded once for all watchers. Whether it is marked `more` depends on a watcher's selector. */
const lineCaches = { last: new WeakMap<Change, EncodedLine>(), more: new WeakMap<Change, EncodedLine>() };

/** `GET /raft/watch` streams a JSON line for each change, with heartbeats in between. */
export async function handleWatch(
  service: StoreService,
  { query, signal, isHeadRequest }: RouteRequest,
): Promise<StreamedRouteResponse> {
  const startIndex = parseStartIndex(query);
  // Whether the client accepts several changes with the same index. All but the last of them are marked `more`.
  const together = query.get('together') === 'true';
  const watch = await service.watch(parseSelector(query), {
    signal,
    together,
    relay: query.get('relay') === 'true',
    ...(startIndex === undefined ? {} : { from: startIndex }),
  });
  if (signal.aborted || isHeadRequest) watch.close();
  else signal.addEventListener('abort', () => watch.close(), { once: true });
  return { status: 200, contentType: NDJSON_CONTENT_TYPE, chunks: streamWatchLines(watch, service) };
}

/** Yields response lines until the watch is closed. If the watch fails, the last line is its error. */
async function* streamWatchLines(watch: Watch, service: StoreService): AsyncGenerator<EncodedLine, void> {
  try {
    for (let lines = await readLines(watch, service); lines !== undefined; lines = await readLines(watch, service))
      yield* joinShortLines(lines);
  } catch (error) {
    yield formatWatchLine({ type: 'error', ...toErrorBody(toRaftError(error)) });
  } finally {
    watch.close();
  }
}

/** Returns only the lines, so that a stalled watcher does not also hold values that the history has evicted. */
async function readLines(watch: Watch, service: StoreService): Promise<readonly EncodedLine[] | undefined> {
  const update = await watch.next();
  // A shared line is free to encode, but writing it to every socket in one turn would delay the heartbeats.
  const countBytes = (lines: readonly EncodedLine[]) => lines.reduce((total, { length }) => total + length, 0);
  return update && formatQueue.run(() => encodeUpdate(update, listMemberUrls(service)), {}, countBytes);
}

function encodeUpdate({ changes, index, leader }: WatchNews, members: readonly string[]): readonly EncodedLine[] {
  if (changes.length > 0)
    return changes.map((change, i) => encodeChange(change, changes[i + 1]?.index === change.index));
  return [formatWatchLine({ type: 'heartbeat', index, leaderId: leader?.id ?? null, members })];
}

function encodeChange(change: Change, more: boolean): EncodedLine {
  const cache = more ? lineCaches.more : lineCaches.last;
  const cached = cache.get(change);
  if (cached !== undefined) return cached;
  const text = formatWatchLine(more ? { ...change, more } : change);
  const line = isSmall(text) ? text : encodeUtf8(text);
  cache.set(change, line);
  return line;
}

/** Joins on demand, so that a stalled watcher holds a copy of only a part of a large transaction. */
function* joinShortLines(lines: readonly EncodedLine[]): Generator<EncodedLine> {
  let text = '';
  for (const line of lines) {
    if (typeof line === 'string' ? !isSmall(text) : text !== '') {
      yield text;
      text = '';
    }
    if (typeof line === 'string') text += line;
    else yield line;
  }
  if (text !== '') yield text;
}

function listMemberUrls(service: StoreService): readonly string[] {
  return service.status().members.flatMap(({ url }) => url ?? []);
}

function formatWatchLine(line: WatchLine): string {
  return formatStreamLine(line);
}

function parseSelector(query: URLSearchParams): ChangeSelector {
  const key = query.get('key');
  const prefix = query.get('prefix');
  const keyOrPrefix = key ?? prefix ?? '';
  // Exactly one of `key` and `prefix` must be given, and only a prefix may be empty.
  if ((key === null) === (prefix === null) || key === '' || encodeUtf8(keyOrPrefix).length > KEY_BYTES_MAX) {
    throw new RaftError('bad-request', `A watch needs either a key or a prefix, of at most ${KEY_BYTES_MAX} bytes.`, {
      suggestions: ["curl -N 'URL/raft/watch?key=greeting'", "curl -N 'URL/raft/watch?prefix='"],
    });
  }
  return key === null ? { type: 'prefix', prefix: keyOrPrefix } : { type: 'key', key };
}

function parseStartIndex(query: URLSearchParams): LogIndex | undefined {
  const text = query.get('from');
  if (text === null) return undefined;
  const value = /^[0-9]{1,16}$/.test(text) ? Number(text) : 0;
  if (value >= 1 && value <= INDEX_MAX) return logIndex(value);
  throw new RaftError('bad-request', `The start index of a watch must be from 1 to ${INDEX_MAX}, not "${text}".`);
}
