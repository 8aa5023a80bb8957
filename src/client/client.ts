import { hostname } from 'node:os';
import { encodeUtf8, toBytes } from '../lib/bytes.ts';
import type { RaftError } from '../lib/errors.ts';
import {
  CHANGE_TIMEOUT_MS,
  CLIENT_CONNECTIONS_MAX,
  CLIENT_TIMEOUT_MS,
  IDLE_CONNECTION_TIMEOUT_MS,
  SESSION_TRY_TIMEOUT_MS,
} from '../lib/limits.ts';
import { getDefaultScheme, parseBaseUrl, parseBaseUrls } from '../lib/node-url.ts';
import { createNotUpgradedError } from '../lib/not-upgraded.ts';
import { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import type { ExchangeResult } from '../net/http/exchange.ts';
import { PATHS } from '../net/http/paths.ts';
import { systemClock } from '../raft/clock.ts';
import type { NodeId } from '../raft/model/brands.ts';
import { LEASE_LEVEL } from '../raft/model/level.ts';
import type {
  CommandResult,
  MembershipRequest,
  MembershipResult,
  ReservationRequest,
  ReservationResult,
  TransferResult,
  UpgradeResult,
} from '../raft/service.ts';
import { ClientSession, SentCommand, type SequenceNumbers } from './client-session.ts';
import type { CallOptions, ClientOptions, Leader, QueryOptions, RaftClient } from './client-types.ts';
import { batchesOf, type CommandBatch, type Commands, checkLength } from './command-batches.ts';
import { Coordinator } from './coordination/coordinator.ts';
import type { StoreOptions } from './coordination/store.ts';
import { type Call, Deadline } from './deadline.ts';
import { type PostRequest, post } from './http-call.ts';
import { LeaderWatchdog } from './leader-watchdog.ts';
import { sessionHeaders } from './protocol/command-headers.ts';
import { indexResultIn, membershipJson, transferResultIn, upgradeResultIn } from './protocol/membership.ts';
import { reservationResultIn } from './protocol/reservation.ts';
import type { NodeStatus, WatchEvent } from './protocol/schema.ts';
import {
  administrationOutcome,
  type CommandOutcome,
  commandOutcome,
  type Outcome,
  queryOutcome,
  seriesOutcome,
} from './response-outcome.ts';
import { retryUntilDone } from './retry.ts';
import {
  askStatus,
  assertAdmitted,
  lastAppliedAmong,
  leaderAmong,
  leaderUrlIn,
  membersIn,
  namesBelow,
  type ServerReport,
  serverForStaleReads,
  serverForWrites,
  survey,
  throwIfHopeless,
  turnoutOf,
} from './survey.ts';
import { byEntry, type WatchOptions, watchCluster } from './watch.ts';

/** Timeout of a status request, in milliseconds. */
const STATUS_TIMEOUT_MS = 500;

/** A read that takes longer than this is sent to another server, in milliseconds. Reads are safe to repeat. */
const READ_ATTEMPT_TIMEOUT_MS = 1_500;

/** A leader that does not return its status within this time may have been replaced, in milliseconds. */
const SILENCE_TIMEOUT_MS = 250;

/** One command, or several in one body. */
interface CommandRequest extends CommandBatch {
  readonly path: string;
}

/**
 * Creates a client for the nodes at `servers`. Throws a `RaftError` (`usage`) if there is none, or if an address is
 * invalid.
 */
export function createClient(options: ClientOptions): RaftClient {
  return new HttpClient(parseBaseUrls(options?.servers, getDefaultScheme(options?.credentials)), options);
}

class HttpClient extends Coordinator implements RaftClient {
  readonly #servers: readonly string[];
  /** The members' addresses from the last survey, in case the user's servers are gone one day. */
  #members: readonly string[] = [];
  readonly #timeoutMs: number;
  readonly #statusTimeoutMs: number;
  readonly #tryTimeoutMs: number;
  /**
   * Servers close connections that are idle for too long. The client closes them earlier, because a command that it
   * sends at that moment could be lost.
   */
  readonly #agents: HttpAgents;
  /** For requests that wait at a node. They must not take all connections from the renewals of leases. */
  readonly #waitingAgents: HttpAgents;
  readonly #leaderWatchdog = new LeaderWatchdog((server) => this.#isReplaced(server));
  #session: ClientSession | undefined;
  /**
   * The highest applied index in the last survey. It is reset with the session, because a new one must open after the
   * old one was dropped.
   */
  #lastApplied: number | undefined;
  /** The server that answered the last command or linearizable read. */
  #serverForWrites: string | undefined;

  constructor(servers: readonly string[], options: ClientOptions) {
    super(systemClock, `${hostname()}:${process.pid}`);
    this.#servers = servers;
    const connections = {
      keepAlive: true,
      maxSockets: CLIENT_CONNECTIONS_MAX,
      timeout: IDLE_CONNECTION_TIMEOUT_MS / 2,
    };
    this.#agents = new HttpAgents(connections, options.credentials, new ExpectedCluster(options.clusterId));
    this.#waitingAgents = new HttpAgents(
      { ...connections, maxSockets: Number.POSITIVE_INFINITY },
      options.credentials,
      this.#agents.cluster,
    );
    this.#timeoutMs = options.timeoutMs ?? CLIENT_TIMEOUT_MS;
    this.#statusTimeoutMs = options.serverTimeoutMs ?? STATUS_TIMEOUT_MS;
    this.#tryTimeoutMs = options.serverTimeoutMs ?? SESSION_TRY_TIMEOUT_MS;
  }

  async command(bytesOrText: Uint8Array | string, options: CallOptions = {}): Promise<CommandResult> {
    const body = toBytes(bytesOrText);
    checkLength(body);
    const tries = new SentCommand(this.#tryTimeoutMs);
    return this.#apply({ path: PATHS.sessionCommand, body, count: 1 }, commandOutcome, tries, options);
  }

  async *commands(commands: Commands, options: CallOptions = {}): AsyncGenerator<CommandResult, void> {
    for await (const batch of batchesOf(commands)) {
      const request = { path: PATHS.commands, ...batch };
      const tries = new SentCommand(this.#tryTimeoutMs);
      const { results, failure } = await this.#apply(request, seriesOutcome, tries, options);
      yield* results;
      if (failure !== undefined) throw tries.failure(failure);
    }
  }

  async query(
    bytesOrText: Uint8Array | string,
    options: QueryOptions & StoreOptions = {},
  ): Promise<Uint8Array> {
    const query = toBytes(bytesOrText);
    const { consistency = 'linearizable', delayMs = 0 } = options;
    const deadline = new Deadline((options.timeoutMs ?? this.#timeoutMs) + delayMs, options.signal);
    return retryUntilDone(consistency === 'stale' ? 'stale read' : 'read', deadline, async () => {
      const server =
        consistency === 'stale'
          ? serverForStaleReads(this.#servers, assertAdmitted(await this.#survey(deadline)))
          : await this.#findServerForWrites(deadline);
      if (server === undefined || deadline.isOver) return undefined;
      const timeoutMs = Math.min(READ_ATTEMPT_TIMEOUT_MS + delayMs, deadline.leftMs());
      const path = `${PATHS.query}?consistency=${consistency}`;
      const request = { path, body: query, timeoutMs };
      const exchange = await (delayMs === 0
        ? this.#postRepeatable(server, request, deadline)
        : post(this.#waitingAgents, server, request, deadline));
      return consistency === 'stale'
        ? queryOutcome(server, exchange)
        : this.#judge(server, exchange, queryOutcome);
    });
  }

  async status(server: string, options: CallOptions = {}): Promise<NodeStatus> {
    const url = parseBaseUrl(server, this.#agents.scheme);
    const report = await this.#ask(url, this.#deadline(options).leftMs(), options.signal);
    if (report.type === 'status') return report.status;
    throw report.error;
  }

  async statusAll(): Promise<readonly ServerReport[]> {
    return Promise.all(this.#servers.map((server) => this.#ask(server, this.#statusTimeoutMs)));
  }

  async leader(options: CallOptions = {}): Promise<Leader> {
    const deadline = this.#deadline(options);
    return retryUntilDone('leader', deadline, async () => {
      const reports = assertAdmitted(await this.#survey(deadline));
      const report = leaderAmong(reports) ?? (await this.#askForLeader(reports, deadline));
      if (report?.type !== 'status' || report.status.role !== 'leader') return undefined;
      const { id, name, term, leaderUrl } = report.status;
      return { type: 'done', value: { id, name, url: leaderUrl ?? report.server, term } };
    });
  }

  async changeConfiguration(change: MembershipRequest, options: CallOptions = {}): Promise<MembershipResult> {
    const patient = { timeoutMs: CHANGE_TIMEOUT_MS, ...options };
    const json = membershipJson(change);
    const result = await this.#administer('change', PATHS.configuration, json, patient, indexResultIn);
    // Removed nodes stop, perhaps before this client asks them for the new members.
    const added = [...change.voters, ...change.learners].flatMap(({ url }) => url ?? []);
    this.#members = [...new Set([...this.#members, ...added])];
    return result;
  }

  async transferLeadership(target: NodeId | null, options: CallOptions = {}): Promise<TransferResult> {
    return this.#administer('transfer', PATHS.transfer, { target }, options, transferResultIn);
  }

  async finishUpgrade(options: CallOptions = {}): Promise<UpgradeResult> {
    return this.#administer('upgrade', PATHS.upgrade, {}, options, upgradeResultIn);
  }

  async reserveStop(request: ReservationRequest, options: CallOptions = {}): Promise<ReservationResult> {
    return this.#administer('change', PATHS.reserve, request, options, reservationResultIn);
  }

  watch(options: WatchOptions): AsyncIterable<WatchEvent> {
    return this.#watch(options, false);
  }

  watchBatches(options: WatchOptions): AsyncIterable<readonly WatchEvent[]> {
    return byEntry(this.#watch(options, true));
  }

  override close(): void {
    super.close();
    this.#agents.destroy();
    this.#waitingAgents.destroy();
  }

  protected async upgradeNeeded(): Promise<RaftError> {
    const servers = [...new Set([...this.#servers, ...this.#members])];
    const reports = await Promise.all(servers.map((server) => this.#ask(server, this.#timeoutMs)));
    return createNotUpgradedError(namesBelow(LEASE_LEVEL, reports));
  }

  #watch(options: WatchOptions, together: boolean): AsyncIterable<WatchEvent> {
    const client = { agents: this.#agents, servers: this.#servers, timeoutMs: this.#timeoutMs };
    return watchCluster({ ...client, together, closed: this.closed }, options);
  }

  /** Sends a request that changes the members or the leader. Retries it only if it certainly had no effect. */
  async #administer<T>(
    call: Call,
    path: string,
    json: unknown,
    options: CallOptions,
    resultIn: (body: Uint8Array) => T,
  ): Promise<T> {
    const body = encodeUtf8(JSON.stringify(json));
    const deadline = this.#deadline(options);
    return retryUntilDone(call, deadline, async () => {
      const server = await this.#findServerForWrites(deadline);
      if (server === undefined || deadline.isOver) return undefined;
      const exchange = await post(
        this.#agents,
        server,
        { path, body, timeoutMs: deadline.leftMs() },
        deadline,
      );
      return this.#judge(server, exchange, (at, exchange) => administrationOutcome(at, exchange, resultIn));
    });
  }

  /** Sends commands in the client's session until they are answered or time is up. */
  async #apply<T>(
    commands: CommandRequest,
    outcomeOf: (server: string, exchange: ExchangeResult, count: number) => CommandOutcome<T>,
    tries: SentCommand,
    options: CallOptions,
  ): Promise<T> {
    const deadline = this.#deadline(options);
    try {
      return await retryUntilDone('command', deadline, async () => {
        const sent = await this.#tryCommands(commands, tries, deadline);
        if (sent === undefined) return undefined;
        return this.#judge(sent.server, sent.exchange, (server, exchange) =>
          tries.judge(outcomeOf(server, exchange, commands.count), (session) => this.#forget(session)),
        );
      });
    } catch (error) {
      throw tries.failure(error);
    } finally {
      tries.end();
    }
  }

  async #tryCommands(
    { path, body, count }: CommandRequest,
    tries: SentCommand,
    deadline: Deadline,
  ): Promise<{ readonly server: string; readonly exchange: ExchangeResult } | undefined> {
    const server = await this.#findServerForWrites(deadline).catch((error: unknown) => {
      // No server is up, but an earlier try was sent. A server may come back in time to report the outcome.
      if (tries.isInDoubt) return undefined;
      throw error;
    });
    if (server === undefined) return undefined;
    const numbers = await this.#numbersFor(tries, deadline, count);
    // There is no time left for a response. Not sending the command keeps its outcome certain.
    if (deadline.isOver) return undefined;
    const request = {
      path,
      body,
      timeoutMs: tries.nextTimeoutMs(deadline),
      headers: sessionHeaders(numbers.place()),
    };
    return { server, exchange: await this.#postRepeatable(server, request, deadline) };
  }

  /** Reserves sequence numbers for `count` commands in the client's session. Opens a session if there is none. */
  async #numbersFor(tries: SentCommand, deadline: Deadline, count: number): Promise<SequenceNumbers> {
    if (tries.session !== undefined) return tries.numbersIn(tries.session, deadline, count);
    if (this.#session === undefined && this.#lastApplied === undefined) await this.#survey(deadline);
    this.#session ??= new ClientSession(this.#lastApplied ?? 0);
    return tries.numbersIn(this.#session, deadline, count);
  }

  #forget(session: ClientSession): void {
    if (this.#session !== session) return;
    this.#session = undefined;
    this.#lastApplied = undefined;
  }

  #deadline(options: CallOptions): Deadline {
    return new Deadline(options.timeoutMs ?? this.#timeoutMs, options.signal);
  }

  /** Remembers a server that succeeds for the next request, and forgets one that does not. */
  #judge<T>(
    server: string,
    exchange: ExchangeResult,
    judge: (server: string, exchange: ExchangeResult) => Outcome<T>,
  ): Outcome<T> {
    this.#serverForWrites = undefined;
    const outcome = judge(server, exchange);
    if (outcome.type === 'done') this.#serverForWrites = server;
    return outcome;
  }

  async #findServerForWrites(deadline: Deadline): Promise<string | undefined> {
    return this.#serverForWrites ?? serverForWrites(await this.#survey(deadline));
  }

  /** Asks all servers for their status. Throws if waiting would not help. */
  async #survey(deadline: Deadline): Promise<readonly ServerReport[]> {
    const timeoutMs = Math.min(this.#statusTimeoutMs, deadline.leftMs());
    const isFirst = this.#agents.cluster?.isKnown === false;
    const ask = (server: string) => this.#ask(server, timeoutMs, deadline.signal);
    const given = await survey(this.#servers, ask);
    // Ask the user's servers first: the others may not be reachable from here.
    const others = this.#members.filter((url) => !this.#servers.includes(url));
    const isLed = leaderAmong(given) !== undefined || others.length === 0;
    const reports = isLed ? given : [...given, ...(await survey(others, ask))];
    const turnout = turnoutOf(reports, { servers: this.#servers, members: this.#members });
    deadline.noteTurnout(turnout);
    this.#members = membersIn(reports) ?? this.#members;
    this.#lastApplied = lastAppliedAmong(reports);
    throwIfHopeless(reports, { asked: turnout.asked, isFirst });
    return reports;
  }

  /** If the leader is not in the client's list, the other nodes know its address. */
  async #askForLeader(
    reports: readonly ServerReport[],
    deadline: Deadline,
  ): Promise<ServerReport | undefined> {
    const url = leaderUrlIn(reports);
    if (url === undefined) return undefined;
    return this.#ask(url, Math.min(this.#statusTimeoutMs, deadline.leftMs()), deadline.signal);
  }

  #ask(server: string, timeoutMs: number, signal?: AbortSignal): Promise<ServerReport> {
    return askStatus(this.#agents, server, { timeoutMs, signal });
  }

  /**
   * For requests that are safe to repeat. If the leader hangs, they fail early, so that they can go to the next one.
   */
  #postRepeatable(server: string, request: PostRequest, { signal }: Deadline): Promise<ExchangeResult> {
    return this.#leaderWatchdog.during(server, (replaced) =>
      post(this.#agents, server, request, {
        signal: signal === undefined ? replaced : AbortSignal.any([signal, replaced]),
      }),
    );
  }

  async #isReplaced(server: string): Promise<boolean> {
    const others = new Set([...this.#servers, ...this.#members]);
    others.delete(server);
    if (others.size === 0) return false;
    const ask = (each: string) => this.#ask(each, SILENCE_TIMEOUT_MS);
    const [reports, own] = await Promise.all([survey([...others], ask), ask(server)]);
    return own.type === 'silent' && leaderAmong(reports) !== undefined;
  }
}
