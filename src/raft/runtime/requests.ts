import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CHANGE_WAIT_MS_MAX } from '../../lib/limits.ts';
import type { MachineService } from '../built-in-machine.ts';
import { previewChange } from '../core/change.ts';
import { getVoterIds } from '../core/configuration.ts';
import { getLatestConfiguration } from '../core/configuration-log.ts';
import { isAnyNodeLowOnSpace } from '../core/proposals.ts';
import type { CoreState } from '../core/state.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../model/brands.ts';
import { encodePayload } from '../model/entry.ts';
import type { Clock, Connection, LocalIdentity, PeerMemory } from '../ports.ts';
import type {
  ClientCommand,
  CommandOptions,
  CommandResult,
  MembershipRequest,
  MembershipResult,
  RequestOptions,
  SeriesResult,
  StateSnapshot,
  TransferResult,
} from '../service.ts';
import { acceptSeries } from './accept-series.ts';
import type { Applier } from './applier.ts';
import { checkCommand, noLeader, stateFull, unsupportedSnapshot } from './checks.ts';
import type { ClusterLevel } from './cluster-level.ts';
import type { CoreDriver } from './core-driver.ts';
import { checkMembership, identifyMembers } from './membership.ts';
import type { PendingRequests } from './pending-requests.ts';
import { changeRejection } from './refusals.ts';
import { leaderHint } from './telemetry/describe-server.ts';
import { type WaitLimits, waitLimitsOf, withDeadline } from './waiting.ts';

export interface ServingParts {
  readonly core: CoreState;
  readonly driver: CoreDriver;
  readonly applier: Applier;
  readonly connection: Connection;
  readonly self: LocalIdentity;
  readonly peerMemory: PeerMemory;
  readonly machine: SessionMachine;
  readonly pending: PendingRequests;
  readonly clock: Clock;
  readonly clusterLevel: Pick<ClusterLevel, 'current' | 'suffices' | 'require'>;
  readonly machineService: Pick<MachineService, 'needsScreening' | 'screen' | 'listReservedIds'>;
  readonly stateBytesMax: number;
}

/** While leadership changes, a request waits for the next leader for at most this many election timeouts. */
const HANDOVER_TIMEOUTS = 2;

/** The changes of leader during one request. */
interface Handover {
  /** One may be in progress, so it is worth waiting for the next leader. */
  readonly isLikely?: boolean;
  /** Set if an earlier attempt may have been applied. */
  doubt?: RaftError;
}

/** Handles client requests. The leader processes them; every other node forwards them to the leader. */
export class Requests {
  readonly #parts: ServingParts;
  readonly #wakeUps = new Set<() => void>();

  constructor(parts: ServingParts) {
    this.#parts = parts;
  }

  /**
   * Applies one command. Fast path: this node leads. Not `async`, which would cost 10 % more memory per command. So it can
   * throw synchronously, which `Server.command` turns into a rejection.
   */
  command(given: Uint8Array, options: CommandOptions): Promise<CommandResult> {
    const { place, caller, forwarded } = options;
    checkCommand(given, place);
    const { clusterLevel, machine, machineService } = this.#parts;
    const command = machine.correctCommand(given, false);
    if (!clusterLevel.suffices(command))
      return clusterLevel.require(command, options).then(() => this.command(command, options));
    if (options.lacksAdmin === true && machineService.needsScreening(command))
      return machineService
        .screen(command, options)
        .then((screened) => this.command(screened, { ...options, lacksAdmin: false }));
    const request = { command, place, caller };
    if (this.#parts.core.role !== 'leader')
      return this.#sendToLeader([request], options, {}).then(firstResult);
    return this.#propose(request, waitLimitsOf(options)).catch((error: unknown) => {
      if (toRaftError(error).code !== 'not-leader' || forwarded === true) throw error;
      return this.#sendToLeader([request], options, { isLikely: true }).then(firstResult);
    });
  }

  /** See `RaftService.commands`. */
  async *commands(
    commands: readonly ClientCommand[],
    options: RequestOptions,
  ): AsyncGenerator<CommandResult, void> {
    const { accepted, refusal } = await acceptSeries(commands, options, this.#parts);
    let rest = accepted;
    // This may be one of many series in a request, which a leadership transfer must not end.
    const handover: Handover = { isLikely: true };
    while (rest.length > 0) {
      const { results, failure } = await this.#sendToLeader(rest, options, handover);
      yield* results;
      if (failure !== undefined && !isBetweenLeaders(failure)) throw handover.doubt ?? failure;
      rest = rest.slice(results.length);
    }
    if (refusal !== undefined) throw refusal;
  }

  /** Appends a command of the leader itself. Unlike a client's, it is never forwarded, and may use reserved space. */
  async commandHere(command: Uint8Array): Promise<CommandResult> {
    return await this.#propose({ command, place: undefined, isOwn: true }, waitLimitsOf({}));
  }

  /** A linearizable query. The leader calls `confirmed` before it asks the machine, with the term in which it was asked. */
  async read(
    query: Uint8Array,
    options: RequestOptions,
    confirmed?: (term: Term) => Promise<void>,
  ): Promise<Uint8Array> {
    const { machine, connection, core } = this.#parts;
    return await this.#throughHandover(options, (limits) =>
      this.#atLeader(
        options,
        limits,
        async () => {
          const term = core.currentTerm;
          await this.#parts.applier.applied(await this.#confirmedIndex(limits), limits);
          await confirmed?.(term);
          return machine.query(query);
        },
        (leader, signal) =>
          this.#whileLeading(leader, signal, (until) => connection.forward.query(leader, query, until)),
      ),
    );
  }

  /**
   * See `RaftService.ready`. A follower must have applied what is committed, because it may become the leader at any
   * time.
   */
  async ready(options: RequestOptions): Promise<void> {
    const { core, applier } = this.#parts;
    const limits = waitLimitsOf(options);
    if (core.leaderId === null) throw noLeader(leaderHint(core));
    const index =
      core.role === 'leader'
        ? await this.#confirmedIndex(limits)
        : logIndex(Math.max(core.commitIndex, core.leaderCommit));
    await applier.applied(index, limits);
  }

  /** See `RaftService.readIndex`. */
  async readIndex(options: RequestOptions): Promise<LogIndex> {
    const { forward } = this.#parts.connection;
    return await this.#throughHandover(options, (limits) =>
      this.#atLeader(
        options,
        limits,
        () => this.#confirmedIndex(limits),
        (leader, signal) => this.#whileLeading(leader, signal, (until) => forward.readIndex(leader, until)),
      ),
    );
  }

  /** See `RaftService.snapshot`. */
  async snapshot(options: RequestOptions): Promise<StateSnapshot> {
    const { applier, machine, self } = this.#parts;
    await applier.applied(await this.readIndex(options), waitLimitsOf(options));
    // Nothing is applied between these two lines, so the state is that of this position.
    const { position } = applier;
    const state = machine.snapshot();
    if (state === undefined) throw unsupportedSnapshot();
    return { info: { clusterId: self.clusterId, ...position }, state };
  }

  /** Not retried after a change of leader: the next leader may be completing the same change. */
  async changeConfiguration(request: MembershipRequest, options: RequestOptions): Promise<MembershipResult> {
    checkMembership(request);
    const limits = waitLimitsOf(options, CHANGE_WAIT_MS_MAX);
    return await this.#atLeader(
      options,
      limits,
      () => this.#change(request, limits),
      (leader, signal) => this.#parts.connection.forward.changeConfiguration(leader, request, signal),
    );
  }

  async transferLeadership(target: NodeId | null, options: RequestOptions): Promise<TransferResult> {
    const { pending, driver, connection } = this.#parts;
    const limits = waitLimitsOf(options);
    return await this.#atLeader(
      options,
      limits,
      () =>
        pending.transfer(limits, (transferId) =>
          driver.enqueue({ type: 'transferLeadership', transferId, target }),
        ),
      (leader, signal) => connection.forward.transferLeadership(leader, target, signal),
    );
  }

  /** Called when this node learns of a new leader. */
  leaderChanged(): void {
    for (const wakeUp of [...this.#wakeUps]) wakeUp();
  }

  /** Transfers leadership to another node if this one is the leader. Gives up after an election timeout. */
  async handOver(): Promise<void> {
    const { core } = this.#parts;
    const voters = getVoterIds(core.configuration);
    // There is no other voter to transfer to.
    if (core.role !== 'leader' || (voters.size === 1 && voters.has(core.options.id))) return;
    // Let a transfer that a client requested finish first.
    if (core.transfer !== null) await this.#nextLeader(core.options.electionTimeoutMsMax);
    if (core.role === 'leader') await this.transferLeadership(null, {});
  }

  /** The leader's commit index, after it has confirmed that it still leads. */
  #confirmedIndex(limits: WaitLimits): Promise<LogIndex> {
    const { pending, driver } = this.#parts;
    return pending.read(limits, (readId) => driver.readIndex(readId));
  }

  /** Throws if the command is refused before it is proposed. See `Proposal.isChained`. */
  #propose(
    { command, place, caller, isOwn }: ClientCommand & { readonly isOwn?: true },
    limits: WaitLimits,
    isChained = false,
  ): Promise<CommandResult> {
    const { pending, driver, clock, core, machine, stateBytesMax } = this.#parts;
    const isStateFull = (machine.stateBytes ?? 0) > stateBytesMax;
    // Only then does it matter what the command does.
    const needsSpace = !isOwn && (isStateFull || isAnyNodeLowOnSpace(core)) && machine.canGrow(command);
    if (isStateFull && needsSpace) throw stateFull(stateBytesMax);
    const timeMs = clock.wallMs();
    const payload = encodePayload(
      place === undefined
        ? { kind: 'command', timeMs, command }
        : { kind: 'session', place, timeMs, command },
      caller,
    );
    return pending.command(limits, (proposalId) =>
      driver.propose({ proposalId, command: payload, needsSpace, isChained }),
    );
  }

  async #proposeSeries(commands: readonly ClientCommand[], limits: WaitLimits): Promise<SeriesResult> {
    const pending: Promise<CommandResult>[] = [];
    const results: CommandResult[] = [];
    try {
      for (const command of commands) pending.push(this.#propose(command, limits, pending.length > 0));
    } catch (error) {
      pending.push(Promise.reject(error));
    }
    // Only the first failure is reported. Later ones must not count as unhandled rejections.
    for (const result of pending) result.catch(() => {});
    try {
      for (const result of pending) results.push(await result);
      return { results };
    } catch (error) {
      if (results.length === 0) throw error;
      return { results, failure: toRaftError(error) };
    }
  }

  async #change(request: MembershipRequest, limits: WaitLimits): Promise<MembershipResult> {
    const { core, pending, driver, machineService } = this.#parts;
    const { expectIndex, isForced } = request;
    const members = await identifyMembers(request, this.#parts);
    const change = { ...members, expectIndex, isForced, reserved: machineService.listReservedIds() };
    if (request.isDryRun === true) {
      const refusal = previewChange(core, { changeId: 0, ...change });
      if (refusal !== null) throw changeRejection(refusal);
      return { index: getLatestConfiguration(core).index };
    }
    return await pending.change(limits, (changeId) =>
      driver.enqueue({ type: 'changeConfiguration', request: { changeId, ...change } }),
    );
  }

  /**
   * Sends commands to the leader, and to the next one if that has not accepted them. Rejects if the first fails. See
   * `#throughHandover`.
   */
  #sendToLeader(
    commands: readonly ClientCommand[],
    options: RequestOptions,
    handover: Handover,
  ): Promise<SeriesResult> {
    const first = requirePresent(commands[0], 'first command');
    const attempt = (limits: WaitLimits) =>
      this.#atLeader<SeriesResult>(
        options,
        limits,
        () => this.#proposeSeries(commands, limits),
        (leader, signal) => {
          const send = (until: AbortSignal) =>
            this.#parts.connection.forward.commands(leader, commands, until);
          // Outside a session, a retried command may be applied twice.
          return first.place === undefined ? send(signal) : this.#whileLeading(leader, signal, send);
        },
      );
    return this.#throughHandover(options, attempt, handover);
  }

  #atLeader<T>(
    options: RequestOptions,
    limits: WaitLimits,
    here: () => Promise<T>,
    there: (leader: NodeId, signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { core, clock } = this.#parts;
    if (core.role === 'leader') return here();
    const leader = core.leaderId;
    if (leader === null || leader === core.options.id || options.forwarded === true)
      throw noLeader(leaderHint(core));
    return withDeadline(clock, limits, (signal) => there(leader, signal));
  }

  /** Forwards a request that is safe to retry. Rejects with `not-leader` as soon as another node leads. */
  async #whileLeading<T>(
    leader: NodeId,
    signal: AbortSignal,
    send: (until: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { core } = this.#parts;
    const replaced = new AbortController();
    const look = (): void => {
      if (core.leaderId !== null && core.leaderId !== leader) replaced.abort();
    };
    this.#wakeUps.add(look);
    try {
      return await send(AbortSignal.any([signal, replaced.signal]));
    } catch (error) {
      if (!replaced.signal.aborted) throw error;
      throw new RaftError('not-leader', 'Another node is the leader now.', { cause: error });
    } finally {
      this.#wakeUps.delete(look);
    }
  }

  /**
   * Retries at the next leader if the last one lost leadership before it accepted the request, so that clients do not
   * notice a leadership transfer. A request that was forwarded to this node is not retried here: the node that
   * forwarded it does that.
   */
  async #throughHandover<T>(
    options: RequestOptions,
    attempt: (limits: WaitLimits) => Promise<T>,
    handover: Handover = {},
  ): Promise<T> {
    const { clock, core } = this.#parts;
    const { timeoutMs, signal } = waitLimitsOf(options);
    const beganMs = clock.nowMs();
    const retryMs = HANDOVER_TIMEOUTS * core.options.electionTimeoutMsMax;
    let handoverMs = handover.isLikely === true ? beganMs : undefined;
    for (;;) {
      const leftMs = Math.max(1, beganMs + timeoutMs - clock.nowMs());
      try {
        return await attempt({ timeoutMs: leftMs, signal });
      } catch (error) {
        const failure = toRaftError(error);
        const { code, cause } = failure;
        if (cause instanceof RaftError && cause.code === 'outcome-unknown') handover.doubt = cause;
        if (code === 'not-leader') handoverMs ??= clock.nowMs();
        const isOver = handoverMs === undefined || clock.nowMs() - handoverMs >= Math.min(retryMs, leftMs);
        if (isOver || !isBetweenLeaders(failure) || options.forwarded === true) throw handover.doubt ?? error;
      }
      await this.#nextLeader(core.options.heartbeatMs);
    }
  }

  /** Resolves when this node learns of a new leader, or after `waitMs`: it may have learned of one before this call. */
  #nextLeader(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wakeUp = (): void => {
        this.#wakeUps.delete(wakeUp);
        stopTimer();
        resolve();
      };
      const stopTimer = this.#parts.clock.after(waitMs, wakeUp);
      this.#wakeUps.add(wakeUp);
    });
  }
}

function firstResult({ results }: SeriesResult): CommandResult {
  return requirePresent(results[0], 'result');
}

/** Whether the next leader may accept the request: this one certainly has not. */
function isBetweenLeaders({ code }: RaftError): boolean {
  return code === 'not-leader' || code === 'no-leader';
}
