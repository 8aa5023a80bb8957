// Output of `raft log diff --keys`.

import { formatTextPreview } from '../../inspect/log/entry/preview.ts';
import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { qualifyKey } from '../../inspect/model/foreign-entry.ts';
import type { KeyStateItem } from '../../inspect/model/key-state.ts';
import { describeKeyDifference, type KeyDifference } from '../../inspect/tools/report/key-diff.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import type { Output } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import type { ComparedStates } from './compared-states.ts';
import { toJsonItem } from './state-lines.ts';

const DESCRIPTION_CHARACTERS_MAX = 800;

export function formatKeyDifference(difference: KeyDifference, masker: SecretMasker): string {
  const key = qualifyKey(difference.after ?? difference.before ?? { key: '' });
  const description = formatTextPreview(describeKeyDifference(difference, masker), DESCRIPTION_CHARACTERS_MAX);
  return `${difference.op.padEnd('rewritten'.length)}  ${escapeControlCharacters(key)}  ${description}`;
}

export function toJsonKeyDifference(difference: KeyDifference, masker: SecretMasker): object {
  const { op, before, after } = difference;
  const { key, namespace } = after ?? before ?? {};
  const toJson = (item: KeyStateItem | undefined) => (item ? toJsonItem(item, masker.maskValue(item)) : null);
  const change = describeKeyDifference(difference, masker);
  return { type: 'difference', op, key, namespace, change, before: toJson(before), after: toJson(after) };
}

export function renderKeyDiffSummary(
  { names, sources }: ComparedStates,
  counts: Readonly<Record<string, number>>,
): Output {
  const [from, to] = sources.map(({ position: { index, revision } }, side) => {
    return `${names[side]} (${revision === undefined ? `index ${index}` : `revision ${revision}`})`;
  });
  const parts = Object.entries(counts).filter(([, count]) => count > 0);
  if (parts.length === 0) return paragraph(`No key differs between ${from} and ${to}.`);
  return [
    '',
    paragraph(`From ${from} to ${to}: ${parts.map(([op, count]) => `${pluralize(count, 'key')} ${op}`).join(', ')}.`),
  ];
}
