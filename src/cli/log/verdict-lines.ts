import type { DiffLogSummary, DiffSummary } from '../../inspect/report/diff.ts';
import type { DeposedEntries } from '../../inspect/report/diff-verdict.ts';
import { pluralize, pluralizeNoun } from '../../lib/text/counted.ts';

/**
 * Renders how each log compares with the newest one, or nothing if all are equal. Logs with the same result share a
 * line.
 */
export function renderStandings({ logs, newest }: DiffSummary): readonly string[] {
  const last = logs.find(({ standing }) => standing === 'newest')?.last;
  if (last === undefined || last === null || newest.length === logs.length) return [];
  const groups = new Map([[`the newest, up to ${last}`, [...newest]]]);
  for (const log of logs) {
    const description = describeStanding(log, last);
    if (description !== undefined) groups.set(description, [...(groups.get(description) ?? []), log.log]);
  }
  return [...groups].map(([description, names]) => `${names.join(', ')}: ${description}`);
}

function describeStanding(
  { standing, agreesThrough, deposed, last, endsInDamage }: DiffLogSummary,
  newestLast: string,
): string | undefined {
  if (standing === 'newest' || last === null) return undefined;
  if (standing === 'unknown') return 'ends before the newest log begins, so they cannot be compared';
  const same = agreesThrough === null ? 'not the same at any index' : `the same up to ${agreesThrough}`;
  if (deposed !== null) return `${same}; ${describeDeposedEntries(deposed)}`;
  const missing = pluralize(BigInt(newestLast) - BigInt(last), 'entry', 'entries');
  return `${same}, ${missing} behind${endsInDamage ? ', if its damaged end had no more' : ''}`;
}

function describeDeposedEntries({ from, to, terms, isReplaced }: DeposedEntries): string {
  const isOne = from === to;
  const entries = isOne ? `entry ${from} is` : `entries ${from} to ${to} are`;
  const leaders = terms.length === 1 ? 'a deposed leader' : 'deposed leaders';
  const fate = isReplaced ? `, and ${isOne ? 'another was' : 'others were'} committed instead` : '';
  return `${entries} from ${leaders} (${pluralizeNoun(terms.length, 'term')} ${terms.join(', ')})${fate}`;
}
