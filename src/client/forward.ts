import type { Pool } from 'undici';
import { requirePresent } from '../lib/assert.ts';
import { encodeUtf8 } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import {
  CHANGE_WAIT_MS_MAX,
  FORWARD_COMMANDS_MAX,
  FORWARD_CONNECTIONS_MAX,
  REQUEST_TIMEOUT_MS,
  RESPONSE_BYTES_MAX,
} from '../lib/limits.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { type ExchangeRequest, type ExchangeResult, sendExchange } from '../net/http/exchange.ts';
import { openPool } from '../net/http/open-pool.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { LogIndex, NodeId } from '../raft/model/brands.ts';
import type { Forwarder } from '../raft/ports.ts';
import type {
  ClientCommand,
  CommandResult,
  MembershipRequest,
  MembershipResult,
  SeriesResult,
  TransferResult,
} from '../raft/service.ts';
import {
  callerHeader,
  commandResultIn,
  outcomeAfter,
  outcomeUnknown,
  sessionHeaders,
} from './protocol/command-headers.ts';
import { commandLines, completeLines, isLine, seriesResultIn } from './protocol/command-lines.ts';
import { indexResultIn, membershipJson, transferResultIn } from './protocol/membership.ts';

export interface HttpForwardOptions {
  /** Base URL of a member, if known. */
  urlOf(id: NodeId): string | undefined;
  /** Sent with each request. A node of another cluster refuses it. */
  readonly clusterId: string;
  readonly credentials: Credentials | undefined;
  /** Replaces the connections, in simulations. */
  readonly exchange?: (url: string, request: ExchangeRequest) => Promise<ExchangeResult>;
}

/** A request to the leader. */
interface ForwardRequest {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  readonly signal: AbortSignal;
  /** In milliseconds. Default: `REQUEST_TIMEOUT_MS`. */
  readonly timeoutMs?: number;
  /** See `ExchangeRequest`. */
  readonly isCut?: boolean;
}

type Answered = Extract<ExchangeResult, { readonly type: 'answered' }>;

/** Forwards requests to the leader over HTTP. A header marks them, so that they are forwarded only once. */
export class HttpForward implements Forwarder {
  readonly #options: HttpForwardOptions;
  readonly #pools = new Map<string, Pool>();

  constructor(options: HttpForwardOptions) {
    this.#options = options;
  }

  /**
   * Errors: `unreachable` if the commands certainly were not sent, `outcome-unknown` if they were sent but not answered,
   * and those of the leader.
   */
  async commands(
    leader: NodeId,
    commands: readonly ClientCommand[],
    signal: AbortSignal,
  ): Promise<SeriesResult> {
    const lines = linesAmong(commands);
    const first = requirePresent(commands[0], 'first command');
    if (lines.length <= 1) return { results: [await this.#command(leader, first, signal)] };
    const headers = commandHeaders(first);
    const request = { path: PATHS.commands, headers, body: commandLines(lines), signal, isCut: true };
    const { results, failure } = seriesResultIn(completeLines((await this.#apply(leader, request)).body));
    if (failure === undefined && results.length === lines.length) return { results };
    const what = `The leader ${leader} answered ${results.length} of ${lines.length} commands.`;
    const error =
      failure === undefined ? outcomeUnknown(what) : outcomeAfter(`The leader ${leader}`, failure);
    if (results.length === 0) throw error;
    return { results, failure: error };
  }

  async #command(leader: NodeId, request: ClientCommand, signal: AbortSignal): Promise<CommandResult> {
    const path = request.place === undefined ? PATHS.command : PATHS.sessionCommand;
    const headers = commandHeaders(request);
    const answer = await this.#apply(leader, { path, headers, body: request.command, signal });
    return commandResultIn(answer.headers, answer.body);
  }

  /** Errors: `unreachable`, `unsupported` if the leader does not support queries, and those of the leader. */
  async query(leader: NodeId, query: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const outcome = await this.#post(leader, { path: PATHS.query, headers: {}, body: query, signal });
    if (outcome.type === 'failed') throw unreachable(leader, outcome.reason);
    if (outcome.status === 200) return outcome.body;
    throw (
      parseErrorBody(outcome.body) ??
      new RaftError(
        'unsupported',
        `The leader ${leader} does not support queries: it runs another program.`,
        {
          suggestions: ['raft kv get KEY --stale   # reads from this node'],
        },
      )
    );
  }

  /** Errors: those of `RaftService.readIndex`. */
  async readIndex(leader: NodeId, signal: AbortSignal): Promise<LogIndex> {
    const outcome = await this.#post(leader, {
      path: PATHS.readIndex,
      headers: {},
      body: encodeUtf8(''),
      signal,
    });
    if (outcome.type === 'failed') throw unreachable(leader, outcome.reason);
    if (outcome.status === 200) return indexResultIn(outcome.body).index;
    throw parseErrorBody(outcome.body) ?? unreachable(leader, `status ${outcome.status}`);
  }

  /** Errors: those of `RaftService.changeConfiguration`. */
  async changeConfiguration(
    leader: NodeId,
    request: MembershipRequest,
    signal: AbortSignal,
  ): Promise<MembershipResult> {
    const answer = await this.#administer(leader, PATHS.configuration, membershipJson(request), signal);
    return indexResultIn(answer);
  }

  /** Errors: those of `RaftService.transferLeadership`. */
  async transferLeadership(
    leader: NodeId,
    target: NodeId | null,
    signal: AbortSignal,
  ): Promise<TransferResult> {
    const answer = await this.#administer(leader, PATHS.transfer, { target }, signal);
    return transferResultIn(answer);
  }

  /** Sends commands, and returns the response if they were accepted. */
  async #apply(leader: NodeId, request: ForwardRequest): Promise<Answered> {
    const outcome = await this.#post(leader, request);
    if (outcome.type === 'failed') {
      if (!outcome.sent) throw unreachable(leader, outcome.reason);
      throw outcomeUnknown(`The leader ${leader} did not answer: ${outcome.reason}.`);
    }
    if (outcome.status === 200) return outcome;
    const error = parseErrorBody(outcome.body);
    if (error !== undefined) throw outcomeAfter(`The leader ${leader}`, error);
    throw outcomeUnknown(`The leader ${leader} answered with status ${outcome.status}.`);
  }

  /** Sends a request that changes the members or the leader, and returns the JSON response. */
  async #administer(leader: NodeId, path: string, json: unknown, signal: AbortSignal): Promise<Uint8Array> {
    const body = encodeUtf8(JSON.stringify(json));
    const outcome = await this.#post(leader, {
      path,
      headers: {},
      body,
      signal,
      timeoutMs: CHANGE_WAIT_MS_MAX,
    });
    if (outcome.type === 'failed') {
      // It may have just died. Then another node leads soon, and the client tries again.
      if (!outcome.sent) throw unreachable(leader, outcome.reason, 'no-leader');
      throw new RaftError('outcome-unknown', `The leader ${leader} did not answer: ${outcome.reason}.`, {
        suggestions: ['raft config get   # shows the members, and the progress of a change'],
      });
    }
    if (outcome.status === 200) return outcome.body;
    throw (
      parseErrorBody(outcome.body) ??
      new RaftError('unsupported', `The leader ${leader} does not support this: it runs another program.`)
    );
  }

  /** Closes all connections immediately. */
  async close(): Promise<void> {
    await Promise.all([...this.#pools.values()].map((pool) => pool.destroy()));
  }

  async #post(leader: NodeId, request: ForwardRequest): Promise<ExchangeResult> {
    const { path, headers, body, signal, isCut = false } = request;
    const url = this.#options.urlOf(leader);
    if (url === undefined)
      return { type: 'failed', sent: false, cause: 'connection', reason: 'its address is unknown' };
    const send = this.#options.exchange ?? ((to, sent) => sendExchange(this.#poolFor(to), sent));
    return send(url, {
      method: 'POST',
      path,
      headers: {
        ...headers,
        [HEADERS.clusterId]: this.#options.clusterId,
        [HEADERS.forwarded]: '1',
        [HEADERS.roleChecked]: '1',
        'content-type': 'application/octet-stream',
      },
      body,
      timeoutMs: request.timeoutMs ?? REQUEST_TIMEOUT_MS,
      responseBytesMax: RESPONSE_BYTES_MAX,
      isCut,
      signal,
    });
  }

  #poolFor(url: string): Pool {
    const known = this.#pools.get(url);
    if (known !== undefined) return known;
    const pool = openPool(url, FORWARD_CONNECTIONS_MAX, this.#options.credentials);
    this.#pools.set(url, pool);
    return pool;
  }
}

function commandHeaders({ place, caller }: ClientCommand): Readonly<Record<string, string>> {
  return {
    ...(place === undefined ? {} : sessionHeaders(place)),
    ...(caller === undefined ? {} : callerHeader(caller)),
  };
}

/** The first commands, as many as can be sent together. A line feed would end a command. */
function linesAmong(commands: readonly ClientCommand[]): readonly Uint8Array[] {
  const series = commands.slice(0, FORWARD_COMMANDS_MAX);
  const end = series.findIndex(({ command }) => !isLine(command));
  return (end === -1 ? series : series.slice(0, end)).map(({ command }) => command);
}

function unreachable(
  leader: NodeId,
  reason: string,
  code: 'unreachable' | 'no-leader' = 'unreachable',
): RaftError {
  return new RaftError(code, `The leader ${leader} cannot be reached: ${reason}.`, {
    suggestions: ['raft status   # shows which nodes are down'],
  });
}
