import { RaftError, toRaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/counted.ts';
import type { BarProgress, DescribeRate } from '../io/progress-bar.ts';
import { type InputLines, suggestTailCommand } from '../io/standard-input.ts';
import type { CommandInput } from './command-input.ts';

/** Tracks the lines of `raft command -`, to report which were applied. */
export class SentLines {
  readonly #input: CommandInput;
  /** The lines that were sent and have no response yet. */
  readonly #waiting: number[] = [];
  /** The last line that was applied. */
  #applied = 0;
  /** When the first line was sent. */
  #begunMs: number | undefined;
  /** How many lines there are, once that is known. */
  #total: number | undefined;
  readonly #refusals: string[] = [];

  constructor(input: CommandInput) {
    this.#input = input;
  }

  /** No bar while commands are typed: it would get in the way. */
  readonly progress = (): BarProgress | undefined =>
    process.stdin.isTTY ? undefined : { done: this.#applied, total: this.#total, sinceMs: this.#begunMs };

  readonly detail: DescribeRate = (perSecond, { done, total }) =>
    `${total === undefined ? pluralize(done, 'line') : `${done} of ${pluralize(total, 'line')}`}, ${Math.round(perSecond)}/s`;

  /** The commands in the lines. All lines of a group are checked before its first one is sent. */
  async *commandsIn(groups: AsyncIterable<InputLines>): AsyncGenerator<Uint8Array> {
    let before = 0;
    for await (const { lines, isEnd } of groups) {
      const commands: { readonly line: number; readonly command: Uint8Array }[] = [];
      for (const [at, bytes] of lines.entries()) {
        const line = before + at + 1;
        const command = bytes.length === 0 ? undefined : await this.#checked(bytes, line, before);
        if (command !== undefined) commands.push({ line, command });
      }
      if (isEnd) this.#total = before + lines.length;
      for (const { line, command } of commands) {
        this.#begunMs ??= performance.now();
        this.#waiting.push(line);
        yield command;
      }
      before += lines.length;
    }
  }

  /** The next line has a response. `refusal` is why the state machine refused it. */
  answered(refusal: string | undefined): void {
    this.#applied = this.#waiting.shift() ?? 0;
    if (refusal !== undefined) this.#refusals.push(`line ${this.#applied}: ${refusal}`);
  }

  /** An error if the state machine refused commands, after all lines were sent. */
  refusal(): RaftError | undefined {
    const { length } = this.#refusals;
    if (length === 0) return undefined;
    return new RaftError(
      'machine-error',
      `The state machine refused ${pluralize(length, 'command')}, the first in ${this.#refusals[0]}. All others were applied.`,
    );
  }

  /**
   * The message if a signal ends the command. Undefined if there is nothing to report: no lines were sent, or they
   * were typed.
   */
  interrupted(): string | undefined {
    if (this.#waiting.length > 0) {
      const lines = namesOf(this.#waiting);
      return [
        `Interrupted before the response. ${lines} may have been applied, and no later line.`,
        ...this.#rest(`To send the rest, and ${lines.toLowerCase()} again`),
      ].join('\n');
    }
    if (this.#applied === 0 || process.stdin.isTTY) return undefined;
    return ['Interrupted.', ...this.#rest('To send the rest')].join(' ');
  }

  /** The error that ended the command, with the lines that were applied. */
  failure(error: RaftError): RaftError {
    const [line] = this.#waiting;
    if (line === undefined) {
      // The input itself is invalid. All earlier lines have a response.
      const suggestions = [...error.suggestions, ...this.#rest('To send the rest')];
      return new RaftError(error.code, error.message, { suggestions, cause: error });
    }
    const isUnknown = error.code === 'outcome-unknown' || error.code === 'session-expired';
    const where = isUnknown ? namesOf(this.#waiting) : `Line ${line}`;
    const again = isUnknown ? `, and ${where.toLowerCase()} again` : '';
    return new RaftError(error.code, `${where}: ${error.message}`, {
      suggestions: [...error.suggestions, ...this.#rest(`To send the rest${again}`)],
      cause: error,
    });
  }

  /** Reads a line. The error for one that is refused says that the others of its group were not sent. */
  async #checked(bytes: Uint8Array, line: number, before: number): Promise<Uint8Array | undefined> {
    try {
      return await this.#input.read(bytes, `Line ${line}: `);
    } catch (thrown) {
      if (before > 0) throw thrown;
      const error = toRaftError(thrown);
      const suggestions = [...error.suggestions, 'No other line was sent either.'];
      throw new RaftError(error.code, error.message, { suggestions, cause: error });
    }
  }

  /** What was applied, and the command that continues after it. Nothing if the whole input can be sent again. */
  #rest(what: string): readonly string[] {
    if (this.#applied === 0) return [];
    const refused = this.#refusals.length;
    const lines = this.#applied === 1 ? 'Line 1 was applied' : `Lines 1 to ${this.#applied} were applied`;
    const but =
      refused === 0 ? '' : `, except ${refused} that the state machine refused (${this.#refusals[0]})`;
    return [`${lines}${but}. ${what}: ${suggestTailCommand(this.#applied + 1)} | raft command -`];
  }
}

function namesOf(lines: readonly number[]): string {
  return lines.length === 1 ? `Line ${lines[0]}` : `Lines ${lines[0]} to ${lines.at(-1)}`;
}
