// The lines in which two values of a key differ, for the viewer and for `raft log blame` and `bisect`.

import { renderValueLines } from '../../inspect/log/entry/preview.ts';
import { computeLineDiff, type DiffLine } from '../../lib/text/line-diff.ts';
import { type Line, line, type Style } from './screen/line.ts';

export function computeValueDiff(before: string | null, after: string | null): readonly DiffLine[] {
  if (before === null || before === after) return [];
  return computeLineDiff(renderValueLines(before), after === null ? [] : renderValueLines(after));
}

const DIFF_APPEARANCE: Readonly<Record<DiffLine['kind'], readonly [sign: string, style: Style]>> = {
  same: [' ', 'dim'],
  removed: ['-', 'removed'],
  added: ['+', 'added'],
};

/** Renders the changed lines with their context, and an ellipsis for each skipped range. */
export function renderDiffHunks(lines: readonly DiffLine[], contextLines = 2): readonly Line[] {
  const shown: Line[] = [];
  let isSkipping = false;
  lines.forEach(({ kind, text }, i) => {
    const nearbyLines = lines.slice(Math.max(0, i - contextLines), i + contextLines + 1);
    const isNearChange = nearbyLines.some((each) => each.kind !== 'same');
    const [sign, style] = DIFF_APPEARANCE[kind];
    if (isNearChange) shown.push(line(`${sign} ${text}`, style));
    else if (!isSkipping) shown.push(line('  …', 'dim'));
    isSkipping = !isNearChange;
  });
  return shown;
}
