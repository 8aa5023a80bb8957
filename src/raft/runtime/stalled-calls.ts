import type { LeaderSickness } from '../core/effects.ts';
import type { CoreView } from '../core/state.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import type { Applier } from './applier.ts';
import { createSteppedDownError } from './leader-router.ts';
import type { PendingRequests } from './pending-requests.ts';
import type { StatsRecorder } from './telemetry/stats-recorder.ts';

/** The commands of a leader that steps down over a stalled disk fail only if the stall lasts this much longer. */
const STALL_GRACE_MS = 3_000;
const STALL_POLL_MS = 50;

interface StalledCallsDeps {
  readonly core: CoreView;
  readonly clock: Clock;
  readonly recorder: StatsRecorder;
  readonly applier: Applier;
  readonly pending: PendingRequests;
}

/** Ends the calls that would otherwise keep waiting on a leader that has stepped down because it is sick. */
export class StalledCalls {
  readonly #deps: StalledCallsDeps;
  #cancelRelease = (): void => {};

  constructor(deps: StalledCallsDeps) {
    this.#deps = deps;
  }

  /** Lets the calls that wait for a sick former leader go to its successor. */
  release(sickness: LeaderSickness): void {
    const { core, clock, applier, pending } = this.#deps;
    // The driver reports a pass's outcomes after its events, and they can add waiting calls.
    clock.soon(() => applier.rejectWaits('forwardable', createSteppedDownError()));
    // A client with a session retries at the successor. Waiting for the backlog would use up its timeout.
    if (sickness === 'apply-backlog') clock.soon(() => pending.abandonCommands('retryable'));
    if (sickness !== 'disk-stalled') return;
    this.#cancelRelease();
    this.#watchStall(clock.nowMs() + STALL_GRACE_MS, core.log.lastIndex);
  }

  stop(): void {
    this.#cancelRelease();
  }

  /** Gives up the calls that wait for entries up to `lastIndex` if a write keeps hanging. Ends when none can wait. */
  #watchStall(graceEndMs: number, lastIndex: LogIndex): void {
    const { core, clock, recorder, applier, pending } = this.#deps;
    const hasWaitingCalls =
      core.clients.proposals.length > 0 || applier.lastApplied < Math.min(lastIndex, core.commitIndex);
    if (core.role === 'leader' || !hasWaitingCalls) return;
    const isHung = recorder.writingForMs >= STALL_GRACE_MS;
    if (isHung && clock.nowMs() >= graceEndMs) {
      applier.rejectWaits('all', createSteppedDownError());
      return pending.abandonCommands('all');
    }
    // A client with a session retries at the successor. Waiting here would use up its timeout.
    if (isHung && core.leaderId !== null) pending.abandonCommands('retryable');
    this.#cancelRelease = clock.after(STALL_POLL_MS, () => this.#watchStall(graceEndMs, lastIndex));
  }
}
