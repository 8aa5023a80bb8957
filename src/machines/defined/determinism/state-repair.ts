// Clients have seen the leader's results, so a follower whose results differ takes the leader's state. This decides
// when. See docs/internals/decisions/0038-repairs.md.

import { getErrorMessage, RaftError, toRaftError } from '../../../lib/errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { MachineHost, MachineService } from '../../../raft/machine-service.ts';
import { INDEX_ZERO, logIndex } from '../../../raft/model/brands.ts';
import type { Hello } from '../../../raft/ports.ts';
import { PAUSE } from '../../../raft/service.ts';
import type { KeptState, RepairStats, StateDifference } from '../../../raft/stats.ts';
import type { DeterminismCheck } from './determinism-check.ts';

/** The leader applies nothing while it encodes its state, so a follower waits this many downloads before the next. */
const PAUSE_RATIO = 20;
/** A faulty command needs one repair after another. The pause doubles, and starts over after a quiet minute. */
const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 60_000;
/** Long enough to hear of a peer's repair. Hellos are sent every second, and may be a second old. */
const HELLO_DELAY_MS_MAX = 3_000;
/** The only pause between attempts while the leader waits to hand over. */
const URGENT_PAUSE_MS = 100;

export class StateRepair {
  readonly #check: DeterminismCheck;
  readonly #host: MachineHost;
  readonly #stop = new AbortController();
  #peerRepairsUntilMs = 0;
  #readyAtMs = 0;
  #endedAtMs = Number.NEGATIVE_INFINITY;
  #backoffMs = 0;
  #count = 0;
  #repairedIndex = INDEX_ZERO;
  #obstacle: string | undefined;
  #kept: KeptState | 'unknown' | undefined = 'unknown';
  #isServing = false;

  constructor(check: DeterminismCheck, host: MachineHost) {
    this.#check = check;
    this.#host = host;
  }

  get stats(): RepairStats {
    return {
      count: this.#count,
      ...(typeof this.#kept === 'object' && { kept: this.#kept }),
      ...(this.#obstacle !== undefined && { obstacle: this.#obstacle }),
    };
  }

  onHello({ isRepairing }: Hello): void {
    if (isRepairing === true) this.#peerRepairsUntilMs = this.#host.clock.nowMs() + HELLO_DELAY_MS_MAX;
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Only a repair forwards its request for a snapshot. It pauses its follower, so one at a time leaves a majority serving. */
  readonly serveSnapshot: MachineService['serveSnapshot'] = async ({ forwarded }, take) => {
    if (forwarded !== true) return await take(() => {});
    if (this.#isServing) throw new RaftError('too-many', 'The leader is sending its state to another node.');
    this.#isServing = true;
    const end = () => {
      this.#isServing = false;
    };
    const snapshot = await take(end).catch((error: unknown) => {
      end();
      throw error;
    });
    if (snapshot[PAUSE] === undefined) end();
    return snapshot;
  };

  /** Call it about once a second. Never rejects. */
  async maintain(): Promise<void> {
    const { clock, logger } = this.#host;
    const isStart = this.#kept === 'unknown';
    if (this.#kept !== undefined) await this.#findKeptState();
    if (isStart && typeof this.#kept === 'object')
      logger.warn(
        `This node once differed from its leader, and still has ${this.#kept.file}. See: ${suggest('status')}`,
      );
    await this.#repairIf(clock.nowMs() >= Math.max(this.#readyAtMs, this.#peerRepairsUntilMs));
  }

  /** Repairs a known difference without the usual pauses. */
  hurry(): void {
    void this.#repairIf(this.#host.clock.nowMs() >= this.#endedAtMs + URGENT_PAUSE_MS);
  }

  async #repairIf(isDue: boolean): Promise<void> {
    const [check, host] = [this.#check, this.#host];
    const difference = check.differences.find(({ id }) => id === host.core.leaderId);
    if (difference === undefined) this.#obstacle = undefined;
    else if (host.hasLogConflict()) this.#reportObstacle('It has a log conflict, in which either side may be right.');
    else if (isDue && !check.isReplaying && !check.isRepairing && !host.leaderState.isBusy) {
      // The states were equal after the last repair, even if no hash has shown it.
      const after = logIndex(Math.max(difference.after, Math.min(this.#repairedIndex, difference.through - 1)));
      await this.#repair({ ...difference, after });
    }
  }

  async #repair(difference: StateDifference): Promise<void> {
    const { leaderState, clock, logger, getLastApplied } = this.#host;
    const isRepeated = clock.nowMs() < this.#readyAtMs + BACKOFF_MS_MAX;
    this.#check.isRepairing = true;
    try {
      this.#backOff(isRepeated, PAUSE_RATIO * (await leaderState.take(difference, this.#stop.signal)));
      this.#count++;
      this.#repairedIndex = getLastApplied();
      this.#obstacle = undefined;
      logger.warn(
        `This node's results differed from the leader's between entries ${difference.after + 1} and ${difference.through}, so it took the leader's state. The cause may remain. See: ${suggest('status')}`,
      );
    } catch (error) {
      const { code } = toRaftError(error);
      // The leader is busy with another node, or has changed. Neither is a reason to wait longer.
      if (code !== 'too-many' && code !== 'not-leader' && !this.#stop.signal.aborted) {
        this.#reportObstacle(getErrorMessage(error));
        this.#backOff(isRepeated);
      }
    }
    this.#endedAtMs = clock.nowMs();
    this.#check.isRepairing = false;
    await this.#findKeptState();
  }

  async #findKeptState(): Promise<void> {
    this.#kept = await this.#host.leaderState.findKeptState().catch(() => this.#kept);
  }

  #backOff(isRepeated: boolean, pauseMsMin = 0): void {
    this.#backoffMs = Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, isRepeated ? 2 * this.#backoffMs : 0));
    this.#readyAtMs = this.#host.clock.nowMs() + Math.max(this.#backoffMs, pauseMsMin);
  }

  #reportObstacle(obstacle: string): void {
    if (obstacle !== this.#obstacle) this.#host.logger.warn(`This node does not take the leader's state. ${obstacle}`);
    this.#obstacle = obstacle;
  }
}
