import { formatStreamLine } from '../../client/protocol/command-lines.ts';
import type { WatchLine } from '../../client/protocol/schema.ts';
import { encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { INDEX_MAX, KEY_BYTES_MAX, SMALL_RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import { TurnQueue } from '../../lib/turn-queue.ts';
import { computeWatchLimit } from '../../net/http/connection-limiter.ts';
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

/** Even the shortest write to a socket takes as long as sending this many bytes. */
const WRITE_OVERHEAD_BYTES = 10_000;
const SHORT_LINE_BYTES_MAX = 16 * 1024;
const SHARED_PAGE_LINES_MIN = 256;
const HEARTBEAT_CACHE_MS = 100;

/** Shared by all watches, because one change can wake thousands of them. */
const formatQueue = new TurnQueue(systemClock);

/** A long line is bytes, which all sockets can share. Short lines are text, which is cheaper to join. */
type EncodedLine = Uint8Array | string;

/** Each change is encoded once for all watchers. Whether it is marked `more` depends on a watcher's selector. */
const lineCaches = { last: new WeakMap<Change, EncodedLine>(), more: new WeakMap<Change, EncodedLine>() };

/** Long pages that are being sent, by their first change. Even a list of shared lines is too large for each watcher. */
const pageCache = new WeakMap<Change, WeakRef<readonly EncodedLine[]>>();

/** A node's idle watchers share a heartbeat line. It expires, because the members can change without an applied entry. */
export interface HeartbeatCache {
  latest?: { readonly news: WatchNews; readonly line: Uint8Array; readonly untilMs: number };
}

type NewsEncoder = (news: WatchNews) => readonly EncodedLine[];

/** `GET /raft/watch` streams a JSON line for each change, with heartbeats in between. */
export async function handleWatch(
  service: StoreService,
  { query, signal, isHeadRequest }: RouteRequest,
  heartbeats: HeartbeatCache = {},
): Promise<StreamedRouteResponse> {
  const startIndex = parseStartIndex(query);
  const watch = await service.watch(parseSelector(query), {
    signal,
    members: query.get('members') === 'true',
    watchesMax: computeWatchLimit(),
    relay: query.get('relay') === 'true',
    ...(startIndex === undefined ? {} : { from: startIndex }),
  });
  if (signal.aborted || isHeadRequest) watch.close();
  else signal.addEventListener('abort', () => watch.close(), { once: true });
  const encode: NewsEncoder = (news) => encodePage(news.changes) ?? [encodeHeartbeat(news, service, heartbeats)];
  return { status: 200, contentType: NDJSON_CONTENT_TYPE, chunks: streamWatchLines(watch, encode) };
}

/** Yields response lines until the watch is closed. If the watch fails, the last line is its error. */
async function* streamWatchLines(watch: Watch, encode: NewsEncoder): AsyncGenerator<EncodedLine, void> {
  try {
    for (let lines = await readLines(watch, encode); lines !== undefined; lines = await readLines(watch, encode))
      for (const chunk of joinShortLines(lines)) yield chunk;
  } catch (error) {
    yield formatWatchLine({ type: 'error', ...toErrorBody(toRaftError(error)) });
  } finally {
    watch.close();
  }
}

/** Returns only the lines, so that a stalled watcher does not also hold values that the history has evicted. */
async function readLines(watch: Watch, encode: NewsEncoder): Promise<readonly EncodedLine[] | undefined> {
  const update = await watch.next();
  return update && formatQueue.run(() => encode(update), {}, estimateFirstWrite);
}

/** Writing to every socket in one turn would delay Raft's heartbeats. The HTTP server paces the rest of a long page. */
function estimateFirstWrite(lines: readonly EncodedLine[]): number {
  const bytes = lines.reduce((total, { length }) => total + length, WRITE_OVERHEAD_BYTES);
  return Math.min(bytes, SMALL_RESPONSE_BYTES_MAX);
}

function encodePage(changes: readonly Change[]): readonly EncodedLine[] | undefined {
  const [first, last] = [changes[0], changes.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  // Of two selectors that match one key, one includes the other. So pages with the same ends and length are equal.
  const cached = pageCache.get(first)?.deref();
  if (cached?.length === changes.length && cached.at(-1) === encodeChange(last, false)) return cached;
  const lines = changes.map((change, i) => encodeChange(change, changes[i + 1]?.index === change.index));
  if (lines.length >= SHARED_PAGE_LINES_MIN) pageCache.set(first, new WeakRef(lines));
  return lines;
}

function encodeChange(change: Change, more: boolean): EncodedLine {
  const cache = more ? lineCaches.more : lineCaches.last;
  const cached = cache.get(change);
  if (cached !== undefined) return cached;
  const text = formatWatchLine(more ? { ...change, more } : change);
  const line = Buffer.byteLength(text) <= SHORT_LINE_BYTES_MAX ? text : encodeUtf8(text);
  cache.set(change, line);
  return line;
}

/** Joins on demand, so that a stalled watcher holds a copy of only a part of a large transaction. */
function* joinShortLines(lines: readonly EncodedLine[]): Generator<EncodedLine> {
  const texts: string[] = [];
  let bytes = 0;
  for (const line of lines) {
    if (typeof line === 'string' ? bytes > SMALL_RESPONSE_BYTES_MAX : bytes > 0) {
      // As text, the chunk would stay in memory beside its bytes.
      yield Buffer.from(texts.splice(0).join(''));
      bytes = 0;
    }
    if (typeof line === 'string') {
      texts.push(line);
      bytes += Buffer.byteLength(line);
    } else yield line;
  }
  if (bytes > 0) yield Buffer.from(texts.splice(0).join(''));
}

function encodeHeartbeat(news: WatchNews, service: StoreService, cache: HeartbeatCache): Uint8Array {
  const { index, leader } = news;
  const nowMs = systemClock.nowMs();
  const cached = cache.latest;
  if (cached?.news.index === index && cached.news.leader?.id === leader?.id && nowMs < cached.untilMs)
    return cached.line;
  const members = service.status().members.flatMap(({ url }) => url ?? []);
  const line = Buffer.from(formatWatchLine({ type: 'heartbeat', index, leaderId: leader?.id ?? null, members }));
  cache.latest = { news, line, untilMs: nowMs + HEARTBEAT_CACHE_MS };
  return line;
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
