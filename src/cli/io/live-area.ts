import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

/** Standard error, or a substitute in a test. */
export interface Terminal {
  readonly columns?: number;
  write(text: string): unknown;
}

const COLUMNS_DEFAULT = 80;

/** A block of lines at the bottom of a terminal that is redrawn in place to show progress. */
export class LiveArea {
  readonly #terminal: Terminal;
  #shownLineCount = 0;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Replaces the displayed lines. Truncates each to the terminal width, as a wrapped line could not be erased. */
  show(lines: readonly string[]): void {
    // Some terminals report a width of 0.
    const width = (this.#terminal.columns || COLUMNS_DEFAULT) - 1;
    const text = lines.map((line) => `${[...escapeControlCharacters(line)].slice(0, width).join('')}\n`).join('');
    this.#terminal.write(`${this.#buildEraseSequence()}${text}`);
    this.#shownLineCount = lines.length;
  }

  clear(): void {
    if (this.#shownLineCount > 0) this.#terminal.write(this.#buildEraseSequence());
    this.#shownLineCount = 0;
  }

  /** Returns the escape codes that move up to the first line (CSI A) and erase to the end of the screen (CSI J). */
  #buildEraseSequence(): string {
    return this.#shownLineCount === 0 ? '' : `\u001b[${this.#shownLineCount}A\r\u001b[J`;
  }
}
