/** The size of the terminal in characters. */
export interface Size {
  readonly columns: number;
  readonly rows: number;
}

/** The smallest supported terminal. */
export const SIZE_MIN: Size = { columns: 40, rows: 10 };
