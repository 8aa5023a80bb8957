import { areBytesEqual, decodeUtf8 } from '../../../lib/bytes.ts';
import type { CommandResult } from '../../../raft/service.ts';
import type { Applied } from '../node.ts';
import type { Fail } from './term-check.ts';

/** Compares what clients are told with what is applied. Unlike a history, it also sees a write that nobody has read. */
export class RequestCheck {
  readonly #fail: Fail;
  readonly #applied = new Map<number, Applied>();
  /** By their text: the index at which a unique command was applied, or what else is known of it. */
  readonly #unique = new Map<string, number | 'sent' | 'not-done'>();

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  /** A client is about to send a command that no other request has. */
  unique(command: Uint8Array): void {
    this.#unique.set(decodeUtf8(command), 'sent');
  }

  /** Call it once for each index. */
  applied(applied: Applied): void {
    const { index, command } = applied;
    const text = decodeUtf8(command);
    const known = this.#unique.get(text);
    this.#applied.set(index, applied);
    if (known === undefined) return;
    if (known === 'not-done') this.#wasDone(text, index);
    else if (known !== 'sent')
      this.#fail('exactly once', `${text} is applied at index ${known} and at ${index}`);
    this.#unique.set(text, index);
  }

  notDone(command: Uint8Array): void {
    const text = decodeUtf8(command);
    const known = this.#unique.get(text);
    if (typeof known === 'number') this.#wasDone(text, known);
    else if (known !== undefined) this.#unique.set(text, 'not-done');
  }

  answered(command: Uint8Array, { index, response }: CommandResult): void {
    const applied = this.#applied.get(index);
    const gets = () => `${decodeUtf8(command)} gets ${decodeUtf8(response)} with index ${index}`;
    if (applied === undefined || !areBytesEqual(applied.command, command))
      this.#fail('responses', `${gets()}, where it was not applied`);
    else if (!areBytesEqual(applied.response, response))
      this.#fail('responses', `${gets()}, but apply returned ${decodeUtf8(applied.response)}`);
  }

  #wasDone(text: string, index: number): void {
    this.#fail('responses', `${text} is reported as not done, and applied at index ${index}`);
  }
}
