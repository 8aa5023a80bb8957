const BARS = ' ▁▂▃▄▅▆▇█';
const LEVELS_PER_ROW = BARS.length - 1;

/**
 * Renders the last `columns` values as a bar chart that is `rows` lines high, newest on the right. Only 0 gets the
 * lowest bar, so that an outage stands out. Unknown values get no bar.
 */
export function renderSparkline(
  values: readonly (number | null)[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  const shown = columns > 0 ? values.slice(-columns) : [];
  const axisMax = roundUpAxisMax(Math.max(0, ...shown.map((value) => value ?? 0)));
  const heights = shown.map((value) =>
    value === null ? 0 : 1 + Math.ceil((value / axisMax) * (rows * LEVELS_PER_ROW - 1)),
  );
  return Array.from({ length: rows }, (_, row) => {
    const below = (rows - 1 - row) * LEVELS_PER_ROW;
    return heights
      .map((height) => getBarCharacter(height - below))
      .join('')
      .padStart(columns);
  });
}

/** Returns the block character that fills `eighths` eighths of a cell. */
function getBarCharacter(eighths: number): string {
  return BARS[Math.max(0, Math.min(eighths, LEVELS_PER_ROW))] ?? ' ';
}

/**
 * Rounds up to 1, 2, 5, 10, 20, 50 and so on. An axis that tracked the exact maximum would rescale all bars every
 * second.
 */
function roundUpAxisMax(value: number): number {
  if (value === 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => value <= step * power) ?? 10) * power;
}
