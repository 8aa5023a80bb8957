import { assertNever } from '../../lib/assert.ts';
import { createApplyError, RaftError } from '../../lib/errors.ts';
import type { Outcome } from '../core/effects.ts';
import type { ApplyError } from '../machine/apply-error.ts';
import { type ApplyResult, createSessionRefusalError } from '../machine/sessions.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import type { CommandResult, MembershipResult, TransferResult } from '../service.ts';
import { changeRejection, rejection, transferRejection } from './refusals.ts';
import type { Recorder } from './telemetry/recorder.ts';
import { Waiters, type WaitLimits } from './waiting.ts';

interface CommittedCommand {
  readonly index: LogIndex;
  readonly proposalId: number;
  readonly sinceMs: number;
}

/**
 * The clients that wait on this node: for commands to be applied, and for reads, membership changes and transfers to be
 * decided. Each gets a result, an error that means "definitely not done", or `outcome-unknown`.
 */
export class PendingRequests {
  readonly #clock: Clock;
  readonly #recorder: Recorder;
  readonly #commands: Waiters<CommandResult>;
  readonly #reads: Waiters<LogIndex>;
  readonly #changes: Waiters<MembershipResult>;
  readonly #transfers: Waiters<TransferResult>;
  /** Commands that are committed but not yet applied, in log order. */
  readonly #committed: CommittedCommand[] = [];

  constructor(clock: Clock, recorder: Recorder) {
    this.#clock = clock;
    this.#recorder = recorder;
    this.#commands = new Waiters(clock);
    this.#reads = new Waiters(clock);
    this.#changes = new Waiters(clock);
    this.#transfers = new Waiters(clock);
  }

  /** Resolves when the command is applied. */
  command(limits: WaitLimits, propose: (proposalId: number) => void): Promise<CommandResult> {
    return this.#commands.wait(limits, notCommitted, propose);
  }

  /** Resolves when the read is confirmed, with the index that must be applied before the machine is queried. */
  read(limits: WaitLimits, readIndex: (readId: number) => void): Promise<LogIndex> {
    const giveUp = (why: string): RaftError =>
      new RaftError('no-leader', `No majority confirmed the read ${why}.`, { suggestions: ['raft status'] });
    return this.#reads.wait(limits, giveUp, readIndex);
  }

  change(limits: WaitLimits, begin: (changeId: number) => void): Promise<MembershipResult> {
    return this.#changes.wait(limits, (why) => changeUnknown(`was not finished ${why}`), begin);
  }

  transfer(limits: WaitLimits, begin: (transferId: number) => void): Promise<TransferResult> {
    const giveUp = (why: string): RaftError =>
      new RaftError(
        'outcome-unknown',
        `Leadership was not transferred ${why}. It may be transferred later.`,
        {
          suggestions: ['raft leader show   # shows the current leader'],
        },
      );
    return this.#transfers.wait(limits, giveUp, begin);
  }

  /** Settles the request that an outcome of the core belongs to. */
  decide(outcome: Outcome): void {
    if ('reason' in outcome && outcome.reason === 'too-many') this.#recorder.refused();
    switch (outcome.type) {
      case 'committed':
        return this.#commit(outcome.proposalId, outcome.index);
      case 'rejected':
        return this.#commands.reject(outcome.proposalId, rejection(outcome.reason));
      case 'unknown':
        return this.#commands.reject(
          outcome.proposalId,
          commandUnknown('was not committed before the leader lost contact with a majority'),
        );
      case 'readReady':
        return this.#reads.resolve(outcome.readId, outcome.readIndex);
      case 'readRejected':
        return this.#reads.reject(outcome.readId, rejection(outcome.reason));
      case 'changed':
        return this.#changes.resolve(outcome.changeId, { index: outcome.index });
      case 'changeRejected':
        return this.#changes.reject(outcome.changeId, changeRejection(outcome));
      case 'changeUnknown':
        return this.#changes.reject(outcome.changeId, changeUnknown('was interrupted by a change of leader'));
      case 'transferred':
        return this.#transfers.resolve(outcome.transferId, { leaderId: outcome.leaderId });
      case 'transferRejected':
        return this.#transfers.reject(outcome.transferId, transferRejection(outcome.reason));
      default:
        return assertNever(outcome, 'outcome');
    }
  }

  /**
   * Settles the command at a log index with the machine's response. For a retried command, `answer` may be that of an
   * earlier copy, with the index of that copy.
   */
  applied(at: LogIndex, answer: ApplyResult): void {
    // Entries that a leader's snapshot has replaced are never applied one by one.
    while ((this.#committed[0]?.index ?? at) < at) this.#committed.shift();
    const committed = this.#committed[0];
    if (committed?.index !== at) return;
    this.#committed.shift();
    const { proposalId, sinceMs } = committed;
    this.#recorder.answered(this.#clock.nowMs() - sinceMs);
    if (answer.type === 'refused')
      this.#commands.reject(proposalId, createSessionRefusalError(answer.refusal));
    else
      this.#commands.resolve(proposalId, {
        index: answer.index,
        term: answer.term,
        response: answer.response,
      });
  }

  /** Rejects the command at which the machine failed, and those that wait behind it. */
  applyFailed(reason: ApplyError): void {
    const committed = this.#committed.find(({ index }) => index === reason.index);
    if (committed !== undefined) this.#commands.reject(committed.proposalId, createApplyError(reason));
    const how = `was not applied, because apply failed for the command at index ${reason.index}`;
    this.#commands.stop(commandUnknown(how));
  }

  /** Rejects all waiting requests and all later ones. */
  stop(): void {
    this.#commands.stop(commandUnknown('was not applied before the node stopped'));
    this.#reads.stop(new RaftError('stopping', 'The node stopped before the read was confirmed.'));
    this.#changes.stop(changeUnknown('was not finished before the node stopped'));
    this.#transfers.stop(new RaftError('stopping', 'The node stopped before the new leader was known.'));
  }

  #commit(proposalId: number, index: LogIndex): void {
    const nowMs = this.#clock.nowMs();
    this.#committed.push({ index, proposalId, sinceMs: nowMs });
    const waitingSinceMs = this.#commands.sinceMs(proposalId);
    if (waitingSinceMs !== undefined) this.#recorder.committed(nowMs - waitingSinceMs);
  }
}

function notCommitted(why: string): RaftError {
  return commandUnknown(`was not committed ${why}`);
}

function commandUnknown(how: string): RaftError {
  return new RaftError('outcome-unknown', `The command ${how}. It may be committed later.`, {
    suggestions: ['Check whether it was applied before you repeat it.'],
  });
}

function changeUnknown(how: string): RaftError {
  const message = `The membership change ${how}: the next leader completes or reverts it.`;
  return new RaftError('outcome-unknown', message, {
    suggestions: ['raft config get   # shows the members, and the progress of a change'],
  });
}
