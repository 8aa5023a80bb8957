import { requirePresent } from '../lib/assert.ts';
import { encodeUtf8 } from '../lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../lib/errors.ts';
import { WATCH_HEARTBEAT_MS, WATCH_SILENCE_MS, WATCH_STALE_MS } from '../lib/limits.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { getField, tryParseJsonBytes } from '../net/http/json.ts';
import { PATHS } from '../net/http/paths.ts';
import { giveUpError } from './deadline.ts';
import { openStream, type StreamResponse } from './line-stream.ts';
import { OtherClusterError } from './other-cluster-error.ts';
import type { WatchEvent, WatchLine } from './protocol/schema.ts';
import { allDown, noNode, unreachable } from './response-outcome.ts';
import { askStatus, membersIn } from './survey.ts';

export type WatchTarget =
  | { readonly key: string; readonly prefix?: never }
  /** All keys with this prefix; the empty string selects all keys. */
  | { readonly prefix: string; readonly key?: never };

export type WatchOptions = WatchTarget & {
  /**
   * The index of the first change to report. By default, the watch starts after all writes that were acknowledged
   * before the call.
   */
  readonly from?: number;
  /** Ends the watch without an error. */
  readonly signal?: AbortSignal;
  /**
   * How long to try to start the watch, and later how long an interruption may last before a notice; in milliseconds.
   */
  readonly timeoutMs?: number;
  /** Called when the watch starts, is interrupted or continues. */
  onNotice?(notice: WatchNotice): void;
};

export type WatchNotice =
  /** The watch has started or continues. It reports changes from this index on as they happen. */
  | { readonly type: 'watching'; readonly server: string; readonly from: number }
  /** No server has served the watch for `timeoutMs`. It keeps trying, and misses no change. */
  | { readonly type: 'waiting'; readonly reason: RaftError };

/** The parts of a client that a watch uses. */
export interface WatchClient {
  readonly agents: HttpAgents;
  readonly servers: readonly string[];
  readonly timeoutMs: number;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  /** Whether its reader accepts several changes with one index. */
  readonly together: boolean;
}

/** Pauses after each round in which no server served the watch, in milliseconds. The last one repeats. */
const PAUSES_MS: readonly number[] = [20, 50, 100, 200, 500];

/** Errors that every server would return. */
const FINAL: ReadonlySet<RaftErrorCode> = new Set(['usage', 'bad-request', 'not-permitted', 'unsupported']);

/** Why a server could not serve the watch. */
interface ServerFailure {
  readonly server: string;
  readonly error: RaftError;
  /** `node`: the server returned this error itself. */
  readonly source: 'node' | 'client';
  /** No process listens there. */
  readonly isRefused: boolean;
}

/**
 * Reports changes once and in log order, even if servers fail. It remembers the index up to which it has reported
 * everything, and continues from there on the next server.
 */
export async function* watchCluster(
  client: WatchClient,
  options: WatchOptions,
): AsyncGenerator<WatchEvent, void> {
  yield* new ClusterWatch(client, options).events();
}

/** The changes of each entry as one list. */
export async function* byEntry(
  changes: AsyncIterable<WatchEvent>,
): AsyncGenerator<readonly WatchEvent[], void> {
  const ofEntry: WatchEvent[] = [];
  for await (const change of changes) {
    ofEntry.push(change);
    if (change.more !== true) yield ofEntry.splice(0);
  }
}

class ClusterWatch {
  readonly #client: WatchClient;
  readonly #options: WatchOptions;
  readonly #signal: AbortSignal;
  readonly #timeoutMs: number;
  readonly #target: URLSearchParams;
  /** Everything before this index has been reported; undefined until a leader has sent the current index. */
  #next: number | undefined;
  /** The highest index that any server has sent. A server with a lower one is behind. */
  #known = 0;
  #phase: 'starting' | 'watching' | 'waiting' = 'starting';
  #lastProgressMs = performance.now();
  /** The servers that failed since the watch last made progress. */
  readonly #failures: ServerFailure[] = [];
  #position = 0;
  /** The leader's URL, from a node that was left. */
  #hint: string | undefined;
  #rounds = 0;
  /** The members' URLs, from the last heartbeat or a status. */
  #members: readonly string[] = [];

  constructor(client: WatchClient, options: WatchOptions) {
    const { closed } = client;
    this.#client = client;
    this.#options = options;
    this.#signal = options.signal === undefined ? closed : AbortSignal.any([closed, options.signal]);
    this.#timeoutMs = options.timeoutMs ?? client.timeoutMs;
    this.#target = targetOf(options);
    this.#next = options.from;
  }

  async *events(): AsyncGenerator<WatchEvent, void> {
    while (!this.#signal.aborted) {
      const server = this.#chooseServer();
      const leaving = yield* this.#follow(server);
      if (this.#signal.aborted) return;
      if (leaving.error.code === 'no-leader' && this.#members.length === 0) await this.#askForMembers(server);
      await this.#leave(leaving);
    }
  }

  /** A node that is cut off refuses a new watch, so it sends no heartbeat with the members. */
  async #askForMembers(server: string): Promise<void> {
    const limits = { timeoutMs: WATCH_HEARTBEAT_MS, signal: this.#signal };
    this.#members = membersIn([await askStatus(this.#client.agents, server, limits)]) ?? [];
  }

  #chooseServer(): string {
    const hint = this.#hint;
    this.#hint = undefined;
    if (hint !== undefined) return hint;
    const servers = this.#servers();
    return servers[this.#position++ % servers.length] ?? '';
  }

  /** The user's servers. If all of them have failed, also the members. */
  #servers(): readonly string[] {
    const { servers } = this.#client;
    return this.#rounds === 0 ? servers : [...new Set([...servers, ...this.#members])];
  }

  /** Yields the changes from one server, and returns why it was left. */
  async *#follow(server: string): AsyncGenerator<WatchEvent, ServerFailure> {
    let response: StreamResponse | undefined;
    try {
      response = await this.#open(server);
      if (response.status !== 200) return answered(server, response.status, await response.body());
      return yield* this.#read(server, response);
    } catch (error) {
      return broken(server, error);
    } finally {
      response?.close();
    }
  }

  #open(server: string): Promise<StreamResponse> {
    const query = new URLSearchParams(this.#target);
    if (this.#next !== undefined) query.set('from', String(this.#next));
    if (this.#client.together) query.set('together', 'true');
    const leftMs = this.#phase === 'starting' ? this.#timeoutMs - this.#sinceProgressMs() : WATCH_SILENCE_MS;
    return openStream(this.#client.agents, {
      server,
      path: `${PATHS.watch}?${query}`,
      headers: {},
      answerMs: Math.max(1, Math.min(WATCH_SILENCE_MS, leftMs)),
      silenceMs: WATCH_SILENCE_MS,
      signal: this.#signal,
    });
  }

  async *#read(server: string, response: StreamResponse): AsyncGenerator<WatchEvent, ServerFailure> {
    let goodMs = performance.now();
    const ofEntry: WatchEvent[] = [];
    for await (const text of response.lines()) {
      const line = tryParseJsonBytes(encodeUtf8(text));
      if (!isWatchLine(line))
        return { server, error: noNode(server, response.status), source: 'client', isRefused: false };
      switch (line.type) {
        case 'put':
        case 'delete':
          yield* this.#collect(server, line, ofEntry);
          break;
        case 'heartbeat': {
          const knowsLeader = line.leaderId !== null;
          if (line.members.length > 0) this.#members = line.members;
          if (knowsLeader && line.index >= this.#known) {
            this.#advance(server, line.index);
            break;
          }
          if (this.#mayLeave(performance.now() - goodMs)) return stale(server, knowsLeader);
          this.#noteWaiting(stale(server, knowsLeader).error);
          continue;
        }
        case 'error':
          return answered(server, response.status, encodeUtf8(text));
        default:
          // Newer versions may send other types of lines.
          break;
      }
      goodMs = performance.now();
      this.#lastProgressMs = goodMs;
    }
    return broken(server, new Error('it ended the watch'));
  }

  /** Adds a change to those of its entry, and takes them out when they are complete. */
  #collect(server: string, change: WatchEvent, ofEntry: WatchEvent[]): readonly WatchEvent[] {
    // A server may repeat a change.
    if (this.#next !== undefined && change.index < this.#next) return [];
    ofEntry.push(change);
    if (change.more === true) return [];
    this.#advance(server, change.index);
    return ofEntry.splice(0);
  }

  /** Records that a server has sent everything up to `index`. */
  #advance(server: string, index: number): void {
    // This line may be a requested change itself. Then the watch starts at `#next`, not after this line.
    const from = this.#next ?? index + 1;
    this.#known = Math.max(this.#known, index);
    this.#next = Math.max(from, index + 1);
    this.#failures.length = 0;
    this.#rounds = 0;
    if (this.#phase === 'watching') return;
    this.#phase = 'watching';
    this.#options.onNotice?.({ type: 'watching', server, from });
  }

  /** Without an alternative, the watch stays with a stale server, unless it could not start in time. */
  #mayLeave(staleMs: number): boolean {
    if (this.#client.servers.length > 1 || this.#members.length > 1) return staleMs >= WATCH_STALE_MS;
    return this.#phase === 'starting' && this.#sinceProgressMs() >= this.#timeoutMs;
  }

  /** Moves on to the next server, after a pause if all have been tried. Throws if that would not help. */
  async #leave(leaving: ServerFailure): Promise<void> {
    const { error, source } = leaving;
    if (source === 'node' && FINAL.has(error.code)) throw error;
    this.#failures.push(leaving);
    this.#noteWaiting(error);
    this.#hint = this.#leaderToAsk(error);
    if (this.#hint !== undefined || this.#failures.length < this.#servers().length) return;
    const pauseMs = PAUSES_MS[Math.min(this.#rounds++, PAUSES_MS.length - 1)] ?? 0;
    this.#throwIfFinal(pauseMs);
    this.#failures.length = 0;
    // An abort ends the pause, and the caller sees it.
    await sleep(pauseMs, this.#signal);
  }

  /** The leader that the error names, if the watch needs one and has not tried it in this round. */
  #leaderToAsk({ leader }: RaftError): string | undefined {
    const url = this.#next === undefined ? leader?.url : undefined;
    return this.#failures.some(({ server }) => server === url) ? undefined : url;
  }

  /**
   * Called after a round of all servers. Throws if none has the changes any more, if another cluster has replaced this one,
   * or if the watch could not start in time.
   */
  #throwIfFinal(pauseMs: number): void {
    const compacted = this.#failures.find(({ error }) => error.code === 'compacted');
    if (compacted !== undefined) throw compacted.error;
    // In another cluster, an index has another meaning.
    const replaced = this.#failures.filter(({ error }) => error instanceof OtherClusterError);
    if (replaced[0] !== undefined && replaced.length * 2 > this.#failures.length) throw replaced[0].error;
    if (this.#phase !== 'starting') return;
    // A node's own error explains more than a connection that timed out.
    const { error } = requirePresent(
      this.#failures.findLast(({ source }) => source === 'node') ?? this.#failures.at(-1),
      'a server',
    );
    const { length } = this.#failures;
    if (this.#failures.every(({ isRefused }) => isRefused))
      throw length === 1 ? error : allDown(length, error);
    if (this.#sinceProgressMs() + pauseMs < this.#timeoutMs) return;
    const answered = this.#failures.filter(({ source }) => source === 'node').length;
    const turnout = { answered, asked: length };
    if (error.code === 'no-leader') throw giveUpError('read', { timeoutMs: this.#timeoutMs, turnout }, error);
    throw gaveUp(`The watch could not start within ${this.#timeoutMs} ms: ${error.message}`, error);
  }

  #noteWaiting(reason: RaftError): void {
    if (this.#phase !== 'watching' || this.#sinceProgressMs() < this.#timeoutMs) return;
    this.#phase = 'waiting';
    this.#options.onNotice?.({ type: 'waiting', reason });
  }

  #sinceProgressMs(): number {
    return performance.now() - this.#lastProgressMs;
  }
}

function isWatchLine(value: unknown): value is WatchLine {
  const type = getField(value, 'type');
  const hasIndex = Number.isSafeInteger(getField(value, 'index'));
  return typeof type === 'string' && (hasIndex || !['put', 'delete', 'heartbeat'].includes(type));
}

function targetOf({ key, prefix, from }: WatchOptions): URLSearchParams {
  const text = key ?? prefix;
  if (text === undefined || (key !== undefined && prefix !== undefined))
    throw new RaftError('usage', 'A watch needs one key or one prefix.');
  // A URL cannot contain half of a surrogate pair, but a key can.
  if (/\p{Surrogate}/u.test(text))
    throw new RaftError('usage', 'The key or prefix is not valid Unicode.', {
      suggestions: ['Watch a shorter prefix that is valid.'],
    });
  if (from !== undefined && (!Number.isSafeInteger(from) || from < 1))
    throw new RaftError('usage', `A watch starts at an index of at least 1, not at ${from}.`);
  return new URLSearchParams(key === undefined ? { prefix: text } : { key: text });
}

function answered(server: string, status: number, body: Uint8Array): ServerFailure {
  const error = parseErrorBody(body);
  return error === undefined
    ? { server, error: noNode(server, status), source: 'client', isRefused: false }
    : { server, error, source: 'node', isRefused: false };
}

function broken(server: string, error: unknown): ServerFailure {
  // The server does not accept this client, or the other way round.
  if (error instanceof RaftError) return { server, error, source: 'node', isRefused: false };
  const { message, code } = failureIn(error);
  return {
    server,
    error: unreachable(server, message === '' ? code : message),
    source: 'client',
    isRefused: code === 'ECONNREFUSED',
  };
}

function failureIn(error: unknown): { readonly message: string; readonly code: string } {
  if (!(error instanceof Error)) return { message: String(error), code: '' };
  return { message: error.message, code: 'code' in error ? String(error.code) : 'the connection failed' };
}

function stale(server: string, knowsLeader: boolean): ServerFailure {
  const message = knowsLeader
    ? `${server} is behind the other servers.`
    : `${server} knows no leader, and may be behind the other servers.`;
  const error = new RaftError('no-leader', message, {
    suggestions: ['raft status   # shows which nodes are down'],
  });
  return { server, error, source: 'client', isRefused: false };
}

function gaveUp(message: string, last: RaftError): RaftError {
  return new RaftError(last.code, message, { suggestions: last.suggestions, cause: last });
}
