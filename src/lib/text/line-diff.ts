import { diffArrays } from 'diff';

export interface DiffLine {
  readonly kind: 'same' | 'removed' | 'added';
  readonly text: string;
}

/** Bounds the time. With more edits, all lines between the common start and end are shown as removed and added. */
const EDITS_MAX = 2_000;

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
    ...diffMiddle(
      before.slice(prefixLength, before.length - suffixLength),
      after.slice(prefixLength, after.length - suffixLength),
    ),
    ...markLines('same', before.slice(before.length - suffixLength)),
  ];
}

function markLines(kind: DiffLine['kind'], texts: readonly string[]): readonly DiffLine[] {
  return texts.map((text) => ({ kind, text }));
}

function diffMiddle(before: string[], after: string[]): readonly DiffLine[] {
  const changes = diffArrays(before, after, { maxEditLength: EDITS_MAX });
  if (changes === undefined) return [...markLines('removed', before), ...markLines('added', after)];
  return changes.flatMap(({ added, removed, value }) =>
    markLines(added ? 'added' : removed ? 'removed' : 'same', value),
  );
}
