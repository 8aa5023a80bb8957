import { assertNever } from '../../lib/assert.ts';
import { createApplyError, type LeaderHint, RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { ApplyError } from '../apply-error.ts';
import type { Outcome } from '../core/effects.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import { createChangeRejectionError, createRejectionError, createTransferRejectionError } from '../rejection-errors.ts';
import type { CommandResult, MembershipResult, TransferResult } from '../service.ts';
import { createSessionRefusalError } from '../sessions/session-machine.ts';
import type { ApplyResult } from '../sessions/session-table.ts';
import { Waiters, type WaitLimits } from '../waiting.ts';
import type { StatsRecorder } from './telemetry/stats-recorder.ts';

interface CommittedCommand {
  readonly index: LogIndex;
  readonly proposalId: number;
  readonly committedAtMs: number;
}

/**
 * Tracks the client requests that wait on this node: commands, reads, membership changes and leadership transfers.
 * Each gets a result, an error that means "definitely not done", or `outcome-unknown`.
 */
export class PendingRequests {
  readonly #clock: Clock;
  readonly #recorder: StatsRecorder;
  readonly #getLeader: () => LeaderHint | undefined;
  readonly #commands: Waiters<CommandResult>;
  readonly #reads: Waiters<LogIndex>;
  readonly #membershipChanges: Waiters<MembershipResult>;
  readonly #transfers: Waiters<TransferResult>;
  /** The commands that are committed but not yet applied, in log order. */
  readonly #awaitingApply: CommittedCommand[] = [];

  constructor(clock: Clock, recorder: StatsRecorder, getLeader: () => LeaderHint | undefined) {
    this.#clock = clock;
    this.#recorder = recorder;
    this.#getLeader = getLeader;
    this.#commands = new Waiters(clock);
    this.#reads = new Waiters(clock);
    this.#membershipChanges = new Waiters(clock);
    this.#transfers = new Waiters(clock);
  }

  /** Calls `propose` with a new proposal id, and resolves when the command is applied. */
  trackCommand(limits: WaitLimits, propose: (proposalId: number) => void, isRetryable = false): Promise<CommandResult> {
    return this.#commands.wait(limits, createCommitTimeoutError, propose, isRetryable);
  }

  /** Resolves with the read index once a majority has confirmed this leader. Apply that index before reading. */
  trackRead(limits: WaitLimits, submit: (readId: number) => void): Promise<LogIndex> {
    const createTimeoutError = (timeoutPhrase: string): RaftError =>
      new RaftError('no-leader', `No majority confirmed the read ${timeoutPhrase}.`, {
        suggestions: [suggest('status')],
      });
    return this.#reads.wait(limits, createTimeoutError, submit);
  }

  trackMembershipChange(limits: WaitLimits, submit: (changeId: number) => void): Promise<MembershipResult> {
    return this.#membershipChanges.wait(
      limits,
      (timeoutPhrase) => createChangeOutcomeUnknownError(`was not finished ${timeoutPhrase}`),
      submit,
    );
  }

  trackTransfer(limits: WaitLimits, submit: (transferId: number) => void): Promise<TransferResult> {
    const createTimeoutError = (timeoutPhrase: string): RaftError =>
      new RaftError(
        'outcome-unknown',
        `Leadership was not transferred ${timeoutPhrase}. It may be transferred later.`,
        { suggestions: [suggest('leader show', [], 'shows the current leader')] },
      );
    return this.#transfers.wait(limits, createTimeoutError, submit);
  }

  /** Settles a request with the outcome that the core reports. A committed command waits until it is applied. */
  settle(outcome: Outcome): void {
    if ('reason' in outcome && outcome.reason === 'too-many') this.#recorder.recordOverloadRejection();
    const leader = 'reason' in outcome ? this.#getLeader() : undefined;
    switch (outcome.type) {
      case 'committed':
        return this.#onCommitted(outcome.proposalId, outcome.index);
      case 'rejected':
        return this.#commands.reject(outcome.proposalId, createRejectionError(outcome.reason, leader));
      case 'unknown':
        return this.#commands.reject(
          outcome.proposalId,
          createCommandOutcomeUnknownError(
            `was not committed before the leader ${outcome.hasLostQuorum ? 'lost contact with a majority' : 'stepped down'}`,
          ),
        );
      case 'readReady':
        return this.#reads.resolve(outcome.readId, outcome.readIndex);
      case 'readRejected':
        return this.#reads.reject(outcome.readId, createRejectionError(outcome.reason, leader));
      case 'changed':
        return this.#membershipChanges.resolve(outcome.changeId, { index: outcome.index });
      case 'changeRejected':
        return this.#membershipChanges.reject(outcome.changeId, createChangeRejectionError(outcome, leader));
      case 'changeUnknown':
        return this.#membershipChanges.reject(
          outcome.changeId,
          createChangeOutcomeUnknownError('was interrupted by a change of leader'),
        );
      case 'transferred':
        return this.#transfers.resolve(outcome.transferId, { leaderId: outcome.leaderId });
      case 'transferRejected':
        return this.#transfers.reject(outcome.transferId, createTransferRejectionError(outcome.reason, leader));
      default:
        return assertNever(outcome, 'outcome');
    }
  }

  /**
   * Settles the command at `entryIndex` with the state machine's response. For a retried command, `result` may be
   * that of an earlier attempt, with that attempt's index.
   */
  onEntryApplied(entryIndex: LogIndex, result: ApplyResult): void {
    // Skip entries that a leader's snapshot has replaced: they are never applied individually.
    while ((this.#awaitingApply[0]?.index ?? entryIndex) < entryIndex) this.#awaitingApply.shift();
    const committed = this.#awaitingApply[0];
    if (committed?.index !== entryIndex) return;
    this.#awaitingApply.shift();
    const { proposalId, committedAtMs } = committed;
    this.#recorder.recordApplyLatency(this.#clock.nowMs() - committedAtMs);
    if (result.type === 'refused') this.#commands.reject(proposalId, createSessionRefusalError(result.refusal));
    else this.#commands.resolve(proposalId, { index: result.index, term: result.term, response: result.response });
  }

  /** Rejects the waiting commands, committed or not, because this node may never apply them. */
  abandonCommands(which: 'all' | 'retryable'): void {
    const error = createCommandOutcomeUnknownError('got no response before the leader stepped down');
    this.#commands.rejectAll(error, which);
  }

  /** Rejects the command that made the state machine fail, and all other waiting commands. */
  onApplyFailure(reason: ApplyError): void {
    const committed = this.#awaitingApply.find(({ index }) => index === reason.index);
    if (committed !== undefined) this.#commands.reject(committed.proposalId, createApplyError(reason));
    const problem = `was not applied, because apply failed for the command at index ${reason.index}`;
    this.#commands.stop(createCommandOutcomeUnknownError(problem));
  }

  /** Rejects all waiting requests and all later ones. */
  stop(): void {
    this.#commands.stop(createCommandOutcomeUnknownError('was not applied before the node stopped'));
    this.#reads.stop(new RaftError('stopping', 'The node stopped before the read was confirmed.'));
    this.#membershipChanges.stop(createChangeOutcomeUnknownError('was not finished before the node stopped'));
    this.#transfers.stop(new RaftError('stopping', 'The node stopped before the new leader was known.'));
  }

  #onCommitted(proposalId: number, index: LogIndex): void {
    const nowMs = this.#clock.nowMs();
    this.#awaitingApply.push({ index, proposalId, committedAtMs: nowMs });
    const submittedAtMs = this.#commands.getStartedAtMs(proposalId);
    if (submittedAtMs !== undefined) this.#recorder.recordCommitLatency(nowMs - submittedAtMs);
  }
}

function createCommitTimeoutError(timeoutPhrase: string): RaftError {
  return createCommandOutcomeUnknownError(`was not committed ${timeoutPhrase}`);
}

export function createCommandOutcomeUnknownError(problem: string): RaftError {
  return new RaftError('outcome-unknown', `The command ${problem}. It may be committed later.`, {
    suggestions: ['Check whether it was applied before you retry it.'],
  });
}

function createChangeOutcomeUnknownError(problem: string): RaftError {
  const message = `The membership change ${problem}: the next leader will complete or revert it.`;
  return new RaftError('outcome-unknown', message, {
    suggestions: [suggest('config get', [], 'shows the members, and the progress of a change')],
  });
}
