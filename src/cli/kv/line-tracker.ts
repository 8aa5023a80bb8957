import { createUsageError, RaftError, toRaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { addSuggestions } from '../failure.ts';
import type { BarProgress, DescribeRate } from '../io/progress-bar.ts';
import { type InputLines, suggestTailCommand } from '../io/standard-input.ts';
import type { CommandValidator } from './command-input.ts';

/** Tracks the input lines of `raft command -`, to report which were applied after a failure or a signal. */
export class LineTracker {
  readonly #validator: CommandValidator;
  /** The numbers of the lines that were sent and await a response. */
  readonly #pendingLineNumbers: number[] = [];
  #lastAnsweredLine = 0;
  #firstSentAtMs: number | undefined;
  /** Undefined until the end of the input is known. */
  #totalLines: number | undefined;
  /** One message for each command that the state machine rejected, as in `line 3: REASON`. */
  readonly #rejections: string[] = [];

  constructor(validator: CommandValidator) {
    this.#validator = validator;
  }

  /** Returns undefined while the user types commands, because a progress bar would get in the way. */
  readonly getProgress = (): BarProgress | undefined =>
    process.stdin.isTTY
      ? undefined
      : { done: this.#lastAnsweredLine, total: this.#totalLines, workStartedMs: this.#firstSentAtMs };

  readonly describeRate: DescribeRate = (perSecond, { done, total }) =>
    `${total === undefined ? pluralize(done, 'line') : `${done} of ${pluralize(total, 'line')}`}, ${Math.round(perSecond)}/s`;

  /** Yields the command on each line. Validates all lines of a group (read together) before it yields the first. */
  async *readCommands(groups: AsyncIterable<InputLines>): AsyncGenerator<Uint8Array> {
    let linesBefore = 0;
    for await (const { lines, isLastGroup } of groups) {
      const commands: { readonly line: number; readonly command: Uint8Array }[] = [];
      for (const [offset, bytes] of lines.entries()) {
        const line = linesBefore + offset + 1;
        const command = bytes.length === 0 ? undefined : await this.#validateLine(bytes, line, linesBefore);
        if (command !== undefined) commands.push({ line, command });
      }
      if (isLastGroup) this.#totalLines = linesBefore + lines.length;
      for (const { line, command } of commands) {
        this.#firstSentAtMs ??= performance.now();
        this.#pendingLineNumbers.push(line);
        yield command;
      }
      linesBefore += lines.length;
    }
    // More often than not, the command before the pipe has failed.
    if (linesBefore === 0 && !process.stdin.isTTY)
      throw createUsageError('Standard input is empty. Nothing was sent.', ['If that may happen, add a blank line.']);
  }

  /** Records the response to the oldest pending line. `rejection` is the state machine's error, if any. */
  recordResponse(rejection: string | undefined): void {
    this.#lastAnsweredLine = this.#pendingLineNumbers.shift() ?? 0;
    if (rejection !== undefined) this.#rejections.push(`line ${this.#lastAnsweredLine}: ${rejection}`);
  }

  /** Returns an error if the state machine rejected any command. Call it after all lines were sent. */
  getRejectionError(): RaftError | undefined {
    const { length } = this.#rejections;
    if (length === 0) return undefined;
    return new RaftError(
      'machine-error',
      `The state machine refused ${pluralize(length, 'command')}, the first in ${this.#rejections[0]}. All others were applied.`,
    );
  }

  /** Returns the message to print if a signal stops the command, or undefined if there is nothing to report. */
  describeInterruption(): string | undefined {
    if (this.#pendingLineNumbers.length > 0) {
      const linesLabel = formatLineRange(this.#pendingLineNumbers);
      return [
        `Interrupted before the response. ${linesLabel} may have been applied. Later lines were not.`,
        ...this.#suggestResume(`To resend ${linesLabel.toLowerCase()} and continue`),
      ].join('\n');
    }
    if (this.#lastAnsweredLine === 0 || process.stdin.isTTY) return undefined;
    return ['Interrupted.', ...this.#suggestResume('To send the rest')].join(' ');
  }

  /** Extends a fatal error with the lines that were applied and the command that sends the rest. */
  explainFailure(error: RaftError): RaftError {
    const [line] = this.#pendingLineNumbers;
    // If no line is pending, the input itself is invalid, and all earlier lines have a response.
    if (line === undefined) return addSuggestions(error, this.#suggestResume('To send the rest'));
    const isOutcomeUnknown = error.code === 'outcome-unknown' || error.code === 'session-expired';
    const linesLabel = isOutcomeUnknown ? formatLineRange(this.#pendingLineNumbers) : `Line ${line}`;
    const intro = isOutcomeUnknown ? `To resend ${linesLabel.toLowerCase()} and continue` : 'To send the rest';
    const suggestions = this.#suggestResume(intro);
    return addSuggestions(error, suggestions, `${linesLabel}: ${error.message}`);
  }

  /** Validates a line. If a line of the first group is invalid, the error adds that nothing was sent. */
  async #validateLine(bytes: Uint8Array, line: number, linesBefore: number): Promise<Uint8Array | undefined> {
    try {
      return await this.#validator.validate(bytes, `Line ${line}: `);
    } catch (error) {
      throw linesBefore > 0 ? error : addSuggestions(toRaftError(error), ['No other line was sent either.']);
    }
  }

  /** Reports which lines were applied, and how to resume after them. Empty if no line has had a response. */
  #suggestResume(intro: string): readonly string[] {
    if (this.#lastAnsweredLine === 0) return [];
    const rejectedCount = this.#rejections.length;
    const appliedText =
      this.#lastAnsweredLine === 1 ? 'Line 1 was applied' : `Lines 1 to ${this.#lastAnsweredLine} were applied`;
    const exceptions =
      rejectedCount === 0 ? '' : `, except ${rejectedCount} that the state machine refused (${this.#rejections[0]})`;
    return [
      `${appliedText}${exceptions}. ${intro}: ${suggestTailCommand(this.#lastAnsweredLine + 1)} | ${suggest('command', ['-'])}`,
    ];
  }
}

function formatLineRange(lines: readonly number[]): string {
  return lines.length === 1 ? `Line ${lines[0]}` : `Lines ${lines[0]} to ${lines.at(-1)}`;
}
