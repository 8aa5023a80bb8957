import { RaftError } from '../../lib/errors.ts';
import { createNotUpgradedError } from '../../lib/not-upgraded.ts';
import { isConfigurationCommitted } from '../core/configuration-log.ts';
import { type CoreState, hasCommittedInTerm } from '../core/state.ts';
import type { SessionMachine } from '../machine/sessions.ts';
import type { LogIndex, NodeId } from '../model/brands.ts';
import { listAllMembers, type Member } from '../model/configuration.ts';
import { encodePayload } from '../model/entry.ts';
import type { Clock, Hello } from '../ports.ts';
import type { RequestOptions, UpgradeResult } from '../service.ts';
import type { Applier } from './applier.ts';
import type { CoreDriver } from './core-driver.ts';
import type { PendingRequests } from './pending-requests.ts';
import { rejection } from './refusals.ts';
import { pollUntil, type WaitLimits, waitLimitsOf } from './waiting.ts';

/** How long a command that needs a higher level waits for a new cluster to get it, in milliseconds. */
const NEW_CLUSTER_WAIT_MS = 1_000;

/** Members greet each other every second. One that has not done so for this long is not running now. */
const SILENT_MS = 3_000;

/** The first entry of a new cluster is its first leader's. */
const FIRST_INDEX = 1;

export interface ClusterLevelParts {
  readonly core: CoreState;
  readonly driver: Pick<CoreDriver, 'propose'>;
  readonly pending: Pick<PendingRequests, 'command'>;
  readonly applier: Pick<Applier, 'level' | 'applied'>;
  readonly machine: Pick<SessionMachine, 'neededLevel'>;
  readonly clock: Clock;
  /** The display name of this node. */
  readonly name: string;
  /** An index that covers everything that was committed before the call. */
  readIndex(options: RequestOptions): Promise<LogIndex>;
}

/** What a member has reported about its program. */
interface Program {
  readonly levelMax: number;
  readonly name: string | undefined;
  readonly heardMs: number;
}

/**
 * The level of the cluster: see `LEVEL_MAX`. The leader raises it when every member, learners included, runs now and knows
 * the higher level: in a new cluster by itself, and after an upgrade on request. Until then, the upgrade can be undone.
 */
export class ClusterLevel {
  readonly #parts: ClusterLevelParts;
  readonly #programs = new Map<NodeId, Program>();
  /** A member had an older program. This is therefore an upgrade, not a new cluster. */
  #hasMetOlder = false;
  #isRaising = false;

  constructor(parts: ClusterLevelParts) {
    this.#parts = parts;
  }

  /** The level of the entries that this node applies now. */
  get current(): number {
    return this.#parts.applier.level;
  }

  get #levelMax(): number {
    return this.#parts.core.options.levelMax;
  }

  /** A program of d840308 reports no level. */
  heard({ id, levelMax = 0, name }: Hello): void {
    this.#programs.set(id, { levelMax, name, heardMs: this.#parts.clock.nowMs() });
    if (levelMax < this.#levelMax) this.#hasMetOlder = true;
    void this.raiseIfNew();
  }

  /** Whether the cluster is known to have the level that a command needs. */
  suffices(command: Uint8Array): boolean {
    return this.#parts.machine.neededLevel(command) <= this.current;
  }

  /**
   * Resolves if the cluster has the level that a command needs. Otherwise throws `unsupported`, with the nodes to upgrade or
   * to start, or with how to finish the upgrade.
   */
  async require(command: Uint8Array, options: RequestOptions): Promise<void> {
    const { applier, machine, readIndex, clock } = this.#parts;
    const level = machine.neededLevel(command);
    // A node that has just started may not have applied the entry that raised it.
    await applier.applied(await readIndex(options), waitLimitsOf(options));
    // In a new cluster, the leader is about to raise it.
    await pollUntil(
      clock,
      () => this.current >= level || this.#whyNot(level) !== undefined,
      NEW_CLUSTER_WAIT_MS,
    );
    if (this.current >= level) return;
    throw (
      this.#whyNot(level) ??
      new RaftError(
        'unsupported',
        'This needs a feature that is still off in this cluster. Nothing was done.',
        {
          suggestions: ['raft upgrade finish   # turns on new features; cannot be undone'],
        },
      )
    );
  }

  /**
   * Raises the level as far as this program knows. Errors: `not-leader`; `unsupported` if a member does not run, or has an
   * older program than another one.
   */
  async finish(limits: WaitLimits): Promise<UpgradeResult> {
    const { core, clock, name } = this.#parts;
    const level = this.#levelMax;
    if (core.role !== 'leader') throw rejection('not-leader');
    if ([...this.#programs.values()].some(({ levelMax }) => levelMax > level))
      throw createNotUpgradedError([name]);
    if (this.current >= level) return { level: this.current, isRaised: false };
    // A member may have been stopped or replaced a moment ago, so each has to introduce itself again.
    const beganMs = clock.nowMs();
    await pollUntil(clock, () => this.#whyNot(level, beganMs) === undefined, SILENT_MS);
    const why = this.#whyNot(level, beganMs);
    if (why !== undefined) throw why;
    await this.#raise(level, limits);
    return { level: this.current, isRaised: true };
  }

  /** Called now and then: the first leader of a new cluster raises the level as soon as all members are there. */
  async raiseIfNew(): Promise<void> {
    const { core } = this.#parts;
    const level = this.#levelMax;
    const isNew = core.termStartIndex === FIRST_INDEX && !this.#hasMetOlder;
    const isReady = core.role === 'leader' && hasCommittedInTerm(core) && isConfigurationCommitted(core);
    if (!isNew || !isReady || this.#isRaising || this.current >= level || this.#whyNot(level) !== undefined)
      return;
    this.#isRaising = true;
    // If it fails, the next check tries again.
    const limits = { timeoutMs: core.options.electionTimeoutMsMax, signal: undefined };
    await this.#raise(level, limits).catch(() => {});
    this.#isRaising = false;
  }

  /** Appends an entry that raises the level. Resolves when it is applied here. */
  async #raise(level: number, limits: WaitLimits): Promise<void> {
    const { driver, pending, clock } = this.#parts;
    const command = encodePayload({ kind: 'level', timeMs: clock.wallMs(), level });
    await pending.command(limits, (proposalId) => driver.propose({ proposalId, command }));
  }

  /**
   * An error that names the members which prevent a level; undefined if there are none. A member that was not heard since
   * `sinceMs` counts as stopped.
   */
  #whyNot(level: number, sinceMs = this.#parts.clock.nowMs() - SILENT_MS): RaftError | undefined {
    const { core } = this.#parts;
    const others = listAllMembers(core.configuration).filter(({ id }) => id !== core.options.id);
    const runs = ({ id }: Member) => (this.#programs.get(id)?.heardMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
    const knows = ({ id }: Member) => (this.#programs.get(id)?.levelMax ?? 0) >= level;
    const nameOf = ({ id, url }: Member) => this.#programs.get(id)?.name ?? url ?? id;
    const old = others.filter((member) => runs(member) && !knows(member)).map(nameOf);
    const silent = others.filter((member) => !runs(member)).map(nameOf);
    return old.length + silent.length === 0 ? undefined : createNotUpgradedError(old, silent);
  }
}
