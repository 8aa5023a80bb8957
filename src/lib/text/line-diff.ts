/** One line of a diff. */
export interface ComparedLine {
  readonly is: 'same' | 'removed' | 'added';
  readonly text: string;
}

/**
 * Limit for the product of the two line counts, excluding the common start and end. Above it, all other lines are
 * shown as removed and added.
 */
const COMPARISONS_MAX = 1_000_000;

/** Computes a line diff of two texts, with as many unchanged lines as possible. */
export function compareLines(before: readonly string[], after: readonly string[]): readonly ComparedLine[] {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) head++;
  let tail = 0;
  while (tail < shorter - head && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [
    ...markLines('same', before.slice(0, head)),
    ...compareMiddle(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...markLines('same', before.slice(before.length - tail)),
  ];
}

function markLines(is: ComparedLine['is'], texts: readonly string[]): readonly ComparedLine[] {
  return texts.map((text) => ({ is, text }));
}

/**
 * Compares lines by their longest common subsequence. Of several equally long ones, it takes the one that removes lines
 * first. The `diff` package breaks such ties differently.
 */
function compareMiddle(before: readonly string[], after: readonly string[]): readonly ComparedLine[] {
  const [rows, columns] = [before.length, after.length];
  if (rows * columns > COMPARISONS_MAX)
    return [...markLines('removed', before), ...markLines('added', after)];
  // `common` holds the length of the longest common subsequence of `before.slice(i)` and `after.slice(j)`.
  const width = columns + 1;
  const common = new Uint32Array((rows + 1) * width);
  const getCommonLength = (i: number, j: number) => common[i * width + j] ?? 0;
  for (let i = rows - 1; i >= 0; i--)
    for (let j = columns - 1; j >= 0; j--)
      common[i * width + j] =
        before[i] === after[j]
          ? getCommonLength(i + 1, j + 1) + 1
          : Math.max(getCommonLength(i + 1, j), getCommonLength(i, j + 1));
  const lines: ComparedLine[] = [];
  let [i, j] = [0, 0];
  while (i < rows || j < columns) {
    const [old = '', now = ''] = [before[i], after[j]];
    if (i < rows && j < columns && old === now) {
      lines.push({ is: 'same', text: old });
      i++;
      j++;
    } else if (i < rows && getCommonLength(i + 1, j) >= getCommonLength(i, j + 1)) {
      lines.push({ is: 'removed', text: old });
      i++;
    } else if (j < columns) {
      lines.push({ is: 'added', text: now });
      j++;
    } else {
      lines.push({ is: 'removed', text: old });
      i++;
    }
  }
  return lines;
}
