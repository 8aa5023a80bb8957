/** Standard error, or a substitute in a test. */
export interface Terminal {
  readonly columns?: number;
  write(text: string): unknown;
}

const COLUMNS_DEFAULT = 80;

/** Lines at the end of a terminal that are replaced as something progresses. */
export class LiveArea {
  readonly #terminal: Terminal;
  #shown = 0;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Replaces the lines. Each is cut to the width of the terminal, because a wrapped line could not be replaced. */
  show(lines: readonly string[]): void {
    // Some terminals report a width of 0.
    const width = (this.#terminal.columns || COLUMNS_DEFAULT) - 1;
    const text = lines.map((line) => `${[...line].slice(0, width).join('')}\n`).join('');
    this.#terminal.write(`${this.#back()}${text}`);
    this.#shown = lines.length;
  }

  clear(): void {
    if (this.#shown > 0) this.#terminal.write(this.#back());
    this.#shown = 0;
  }

  /** Moves up to the first line (CSI A), and erases to the end of the screen (CSI J). */
  #back(): string {
    return this.#shown === 0 ? '' : `\u001b[${this.#shown}A\r\u001b[J`;
  }
}
