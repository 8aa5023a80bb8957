import { areBytesEqual, decodeUtf8 } from '../../../lib/bytes.ts';
import type { CommandResult } from '../../../raft/service.ts';
import type { AppliedCommand } from '../node.ts';
import type { ReportViolation } from './term-check.ts';

/** Checks that responses to clients match what the nodes apply, even for writes that no client reads. */
export class RequestCheck {
  readonly #fail: ReportViolation;
  readonly #appliedByIndex = new Map<number, AppliedCommand>();
  /** By command text: the index at which it was applied, `sent`, or `not-done` if the client got a rejection. */
  readonly #statusByCommand = new Map<string, number | 'sent' | 'not-done'>();

  readonly #sentAtMsByCommand = new Map<string, number>();

  constructor(fail: ReportViolation) {
    this.#fail = fail;
  }

  /** Tracks a command that a client is about to send. No other request may have the same text. */
  trackUnique(command: Uint8Array, sentAtMs?: number): void {
    if (sentAtMs !== undefined) this.#sentAtMsByCommand.set(decodeUtf8(command), sentAtMs);
    this.#statusByCommand.set(decodeUtf8(command), 'sent');
  }

  findSentAtMs({ command }: AppliedCommand): number | undefined {
    return this.#sentAtMsByCommand.get(getSentText(command));
  }

  /** Must be called only once for each index, although every node applies the entry. */
  onApplied(applied: AppliedCommand): void {
    const { index, command } = applied;
    const text = getSentText(command);
    const status = this.#statusByCommand.get(text);
    this.#appliedByIndex.set(index, applied);
    if (status === undefined) return;
    if (status === 'not-done') this.#failRejectedButApplied(text, index);
    else if (status !== 'sent') this.#fail('exactly once', `${text} is applied at index ${status} and at ${index}`);
    this.#statusByCommand.set(text, index);
  }

  /** Records that a client was told that its command definitely had no effect. */
  onRejected(command: Uint8Array): void {
    const text = decodeUtf8(command);
    const status = this.#statusByCommand.get(text);
    if (typeof status === 'number') this.#failRejectedButApplied(text, status);
    else if (status !== undefined) this.#statusByCommand.set(text, 'not-done');
  }

  onResponse(command: Uint8Array, { index, response }: CommandResult): void {
    const applied = this.#appliedByIndex.get(index);
    const describeResponse = () => `${decodeUtf8(command)} gets ${decodeUtf8(response)} with index ${index}`;
    if (applied === undefined || getSentText(applied.command) !== decodeUtf8(command))
      this.#fail('responses', `${describeResponse()}, where it was not applied`);
    else if (!areBytesEqual(applied.response, response))
      this.#fail('responses', `${describeResponse()}, but apply returned ${decodeUtf8(applied.response)}`);
  }

  #failRejectedButApplied(text: string, index: number): void {
    this.#fail('responses', `${text} is reported as not applied, but was applied at index ${index}`);
  }
}

/** Returns an applied command as its client sent it, without what the leader has added. */
function getSentText(command: Uint8Array): string {
  return decodeUtf8(command).replace(/,"startMs":\d+\}$/, '}');
}
