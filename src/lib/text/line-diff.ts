export interface DiffLine {
  readonly kind: 'same' | 'removed' | 'added';
  readonly text: string;
}

/** The limit on `before.length * after.length`. Above it, all compared lines are shown as removed and added. */
const COMPARISONS_MAX = 1_000_000;

/** Computes a line diff of two texts, with as many unchanged lines as possible. */
export function computeLineDiff(before: readonly string[], after: readonly string[]): readonly DiffLine[] {
  const shorterLength = Math.min(before.length, after.length);
  let prefixLength = 0;
  while (prefixLength < shorterLength && before[prefixLength] === after[prefixLength]) prefixLength++;
  let suffixLength = 0;
  while (suffixLength < shorterLength - prefixLength && before.at(-1 - suffixLength) === after.at(-1 - suffixLength))
    suffixLength++;
  return [
    ...markLines('same', before.slice(0, prefixLength)),
    ...diffByCommonSubsequence(
      before.slice(prefixLength, before.length - suffixLength),
      after.slice(prefixLength, after.length - suffixLength),
    ),
    ...markLines('same', before.slice(before.length - suffixLength)),
  ];
}

function markLines(kind: DiffLine['kind'], texts: readonly string[]): readonly DiffLine[] {
  return texts.map((text) => ({ kind, text }));
}

/** On a tie, removed lines come before added ones. The `diff` package breaks such ties differently. */
function diffByCommonSubsequence(before: readonly string[], after: readonly string[]): readonly DiffLine[] {
  const [rows, columns] = [before.length, after.length];
  if (rows * columns > COMPARISONS_MAX) return [...markLines('removed', before), ...markLines('added', after)];
  // The lengths of the longest common subsequences of `before.slice(i)` and `after.slice(j)`, row by row.
  const width = columns + 1;
  const commonLengths = new Uint32Array((rows + 1) * width);
  const getCommonLength = (i: number, j: number) => commonLengths[i * width + j] ?? 0;
  for (let i = rows - 1; i >= 0; i--)
    for (let j = columns - 1; j >= 0; j--)
      commonLengths[i * width + j] =
        before[i] === after[j]
          ? getCommonLength(i + 1, j + 1) + 1
          : Math.max(getCommonLength(i + 1, j), getCommonLength(i, j + 1));
  const lines: DiffLine[] = [];
  let [i, j] = [0, 0];
  while (i < rows || j < columns) {
    const [beforeLine = '', afterLine = ''] = [before[i], after[j]];
    if (i < rows && j < columns && beforeLine === afterLine) {
      lines.push({ kind: 'same', text: beforeLine });
      i++;
      j++;
    } else if (j === columns || (i < rows && getCommonLength(i + 1, j) >= getCommonLength(i, j + 1))) {
      lines.push({ kind: 'removed', text: beforeLine });
      i++;
    } else {
      lines.push({ kind: 'added', text: afterLine });
      j++;
    }
  }
  return lines;
}
