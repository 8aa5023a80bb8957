const BARS = ' ▁▂▃▄▅▆▇█';
const LEVELS = BARS.length - 1;

/**
 * Draws the last `columns` values as bars of `rows` lines, the newest on the right. Only 0 has the lowest bar, so that
 * an outage is visible. Unknown values have no bar.
 */
export function sparkline(
  values: readonly (number | null)[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  const shown = columns > 0 ? values.slice(-columns) : [];
  const top = roundTop(Math.max(0, ...shown.map((value) => value ?? 0)));
  const heights = shown.map((value) =>
    value === null ? 0 : 1 + Math.ceil((value / top) * (rows * LEVELS - 1)),
  );
  return Array.from({ length: rows }, (_, row) => {
    const below = (rows - 1 - row) * LEVELS;
    return heights
      .map((height) => barOf(height - below))
      .join('')
      .padStart(columns);
  });
}

/** The part of a bar in one line. */
function barOf(eighths: number): string {
  return BARS[Math.max(0, Math.min(eighths, LEVELS))] ?? ' ';
}

/** The next of 1, 2, 5, 10, 20, 50...: a scale that followed the highest value would redraw all bars every second. */
function roundTop(value: number): number {
  if (value === 0) return 1;
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => value <= step * power) ?? 10) * power;
}
