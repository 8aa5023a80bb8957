/** The size of the terminal in characters. */
export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/** The smallest supported terminal. */
export const TERMINAL_SIZE_MIN: TerminalSize = { columns: 40, rows: 10 };
