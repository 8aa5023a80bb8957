// The output of `raft log undelete`.

import { type Adviser, advice, commandLine } from '../../../cli/io/advice.ts';
import { fitToWidth, markStrings, type Output } from '../../../cli/io/output.ts';
import { hanging, paragraph } from '../../../cli/io/paragraph.ts';
import { formatEntryTime } from '../../../cli/log/log-lines.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { findEncryptionKey } from '../../kubernetes/decode-object.ts';
import { EMPTY_KEY, OPEN_END } from '../format/request.ts';
import { decodeKeyText } from '../store/effects.ts';
import { NAMES_MAX } from '../undelete/accident.ts';
import type { Deletion, DeletionHistory } from '../undelete/deletions.ts';
import { formatObjectName } from '../undelete/object-key.ts';
import type { UndeletePlan } from '../undelete/plan.ts';
import { type DeletedRange, isPrefixRange } from '../undelete/ranges.ts';
import { ALTERNATIVES, GENERAL_REMARKS, MORE_SOURCES, REMARKS, type Remark } from '../undelete/remarks.ts';
import { isRecreatedByController, isTerminating, readObject } from '../undelete/stored-object.ts';
import { getStoredValue } from '../undelete/transactions.ts';
import { findBoundClaim } from '../undelete/volumes.ts';

/** More successes than this do not fit on a screen. */
const ROWS_MAX = 20;
const COLUMNS = 80;

export interface Row {
  readonly json: ReturnType<typeof toJsonTime>;
  readonly position: number;
  readonly line: string;
}

function formatKind({ object, value }: Deletion): string {
  return object === undefined ? 'key' : String(readObject(value).object?.kind ?? object.resource).toLowerCase();
}

function formatName(deletion: Deletion): string {
  return deletion.object === undefined ? deletion.key : `${formatKind(deletion)} ${formatObjectName(deletion.object)}`;
}

function toJsonTime({ times }: DeletionHistory, start: Deletion['start']) {
  const hint = times.estimateTime(BigInt(start.earliest));
  const timeMs = start.timeMs ?? hint?.timeMs;
  const precision = start.earliest < start.latest ? 'after' : hint?.precision;
  return {
    time: timeMs === undefined ? null : formatUtcTime(timeMs),
    timeIs: timeMs === undefined ? null : start.timeMs === undefined ? precision : 'about',
  } as const;
}

function formatRow({ time, timeIs }: ReturnType<typeof toJsonTime>, what: string): string {
  return formatColumns(time === null ? 'unknown' : formatEntryTime(time, timeIs ?? undefined), what);
}

/** A row speaks of the request, because nothing shows that it deleted a key. */
export function listRanges(ranges: readonly DeletedRange[], history: DeletionHistory) {
  return ranges.map((range) => {
    const { position, isConditional } = range;
    const [key, rangeEnd] = [decodeKeyText(range.key), decodeKeyText(range.end)];
    const json = { key, rangeEnd, ...toJsonTime(history, { earliest: position, latest: position }), isConditional };
    let what = isPrefixRange(range) ? `prefix ${key}` : `keys from ${key} up to ${rangeEnd}`;
    if (range.end === OPEN_END) what = key === '\0' ? 'all keys' : `keys from ${key} on`;
    what = range.end === EMPTY_KEY ? `${key}, outcome unknown` : `${what}, keys may be incomplete`;
    return { json, position, line: formatRow(json, `${isConditional ? 'conditional ' : ''}request to delete ${what}`) };
  });
}

export const RANGE_NOTE = 'Such a request may have deleted keys that these files do not show.';

/** Lists the deletions in the order in which they began. If `isGrouped`, it only counts the objects in a container. */
export function* listDeletions(deletions: readonly Deletion[], history: DeletionHistory, isGrouped: boolean) {
  const shown = deletions.toSorted((a, b) => a.start.latest - b.start.latest);
  const contents = new Map(shown.map((each) => [each, [] as Deletion[]]));
  for (const deletion of shown) if (deletion.container) contents.get(deletion.container)?.push(deletion);
  const unlisted = countBy(
    history.deletions.filter(
      (each) => each.container && contents.has(each.container) && !contents.has(each) && !isRecreatedByController(each),
    ),
    ({ container }) => container,
  );
  for (const [deletion, members] of contents) {
    const { key, object, start, container } = deletion;
    if (isGrouped && container !== undefined && contents.has(container)) continue;
    const objectCount = members.length + (unlisted.get(deletion) ?? 0);
    const json = {
      type: 'deletion',
      key,
      resource: object?.resource ?? null,
      namespace: object?.namespace ?? null,
      name: object?.name ?? null,
      ...toJsonTime(history, start),
      deletedWith: container?.key ?? null,
      isTerminating: isTerminating(deletion),
      existsAgain: history.existing.has(key),
      isValueKnown: deletion.isValueKnown,
      isPossiblyOutdated: deletion.isPossiblyOutdated,
      ...(objectCount > 0 && { objectCount }),
      ...(deletion.freePage && { freePage: deletion.freePage }),
      ...(deletion.mayNeverHaveExisted && { mayNeverHaveExisted: true }),
    };
    const countMembers = (test: (member: Deletion) => boolean, text: string) =>
      members.some(test) && `${members.filter(test).length} ${text}`;
    const marks = [
      objectCount > 0 &&
        `with ${members.length < objectCount ? `${members.length} of its ` : ''}${pluralize(objectCount, 'object')}`,
      countMembers((each) => each.freePage !== undefined, 'from free pages'),
      deletion.freePage && `${deletion.freePage} version from a free page`,
      countMembers((each) => each.isPossiblyOutdated, 'possibly outdated') ||
        (json.isPossiblyOutdated && !deletion.freePage && 'possibly outdated'),
      countMembers((each) => !each.isValueKnown, 'with unknown values') || (!json.isValueKnown && 'value unknown'),
      deletion.mayNeverHaveExisted && 'may never have existed',
      json.isTerminating && 'still terminating',
      json.existsAgain && 'exists again',
    ];
    yield {
      json,
      position: start.latest,
      line: formatRow(json, [formatName(deletion), ...marks].filter(Boolean).join(', ')),
    };
  }
}

export function formatColumns(time: string, what: string): string {
  return `${time.padEnd(20)}  ${escapeControlCharacters(what)}`;
}

function countBy<Group>(deletions: readonly Deletion[], getGroup: (each: Deletion) => Group): Map<Group, number> {
  const counts = new Map<Group, number>();
  for (const group of deletions.map(getGroup)) counts.set(group, (counts.get(group) ?? 0) + 1);
  return counts;
}

function formatKindCounts(deletions: readonly Deletion[]): readonly string[] {
  return [...countBy(deletions, formatKind)].sort((a, b) => b[1] - a[1]).map(([kind, count]) => `${kind} (${count})`);
}

/** Puts the items in place of `%`, and breaks lines only between them. */
function renderList(template: string, items: readonly string[]): Output {
  const [before = '', after = ''] = template.split('%');
  return fitToWidth((columns) => {
    const lines = [before.trimEnd()];
    for (const [i, item] of items.entries()) {
      const text = `${item}${i === items.length - 1 ? after : ','}`;
      if (i === 0 || `${lines.at(-1)} ${text}`.length <= Math.min(COLUMNS, columns))
        lines[lines.length - 1] += ` ${text}`;
      else lines.push(`    ${text}`);
    }
    return lines.map((line) => hanging(4, escapeControlCharacters(line)));
  });
}

const LOSSES: readonly Remark[] = ['unknown-value', 'related-lost', 'cluster-wide-lost'];

/** These objects are lost, doubtful or in danger, so all of them are named. */
const ALWAYS_NAMED: readonly Remark[] = [
  ...LOSSES,
  ...(['damaged', 'undecodable', 'binary-key', 'unknown-fields', 'older-version', 'unconfirmed-version'] as const),
  ...(['possibly-outdated', 'possibly-never-existed', 'possibly-finished', 'volume-lost', 'volume-at-risk'] as const),
];

/** Up to this many objects that need no attention are named. More are counted. */
const FEW_MAX = 3;

/** Pods and ReplicaSets are many, and their generated names say little, so they come last. */
const rankName = ({ object }: Deletion) => Number(object?.resource === 'pods' || object?.resource === 'replicasets');

function describeEncryptionKeys(deletions: readonly Deletion[]): string {
  const labels = new Set(deletions.map((each) => findEncryptionKey(getStoredValue(each))?.label));
  const caveat = deletions.some(({ freePage }) => freePage)
    ? ' A value from a free page may be too damaged to decrypt.'
    : '';
  return `They need the ${[...labels].join(' and the ')}.${caveat}`;
}

function listItems({ format }: UndeletePlan, code: Remark, deletions: readonly Deletion[]): readonly string[] {
  if (code === 'created-by-controller' && deletions.length > FEW_MAX) return formatKindCounts(deletions);
  if (code === 'free-page' && deletions.length > FEW_MAX)
    return [pluralize(deletions.length, format === 'kubectl' ? 'object' : 'key')];
  if (deletions.length > ROWS_MAX && !ALWAYS_NAMED.includes(code))
    return [...formatKindCounts(deletions), 'listed by --json'];
  // A doubtful value from a free page has a more exact remark.
  const named = code === 'possibly-outdated' ? deletions.filter(({ freePage }) => !freePage) : deletions;
  return named
    .toSorted((a, b) => rankName(a) - rankName(b))
    .map((each) => {
      const isDoubtful = LOSSES.includes(code) && each.mayNeverHaveExisted;
      return `${formatName(each)}${isDoubtful ? ' (if it existed)' : ''}`;
    });
}

export function renderRemarks(
  plan: UndeletePlan,
  alternatives: ReadonlyMap<Remark, string>,
  render: Adviser,
  codes = Object.keys(REMARKS) as readonly Remark[],
): readonly Output[] {
  return codes.flatMap((code) => {
    const deletions = plan.remarks.get(code) ?? [];
    const items = listItems(plan, code, deletions);
    const [heading = '', ...sentences] = REMARKS[code].split('\n');
    if (code === 'encrypted' || code === 'still-encrypted') sentences.push(describeEncryptionKeys(deletions));
    if (code === 'volume-in-use') sentences.push(`Claims: ${deletions.map(findBoundClaim).join(', ')}.`);
    const replacements = code === 'claim-replaced' ? plan.claimReplacements : [];
    const command = alternatives.get(code);
    const isSubstitute = code === 'deleted-repeatedly' && deletions.length === plan.written.length;
    let intro = isSubstitute ? 'For the earlier deletion, use this instead:' : ALTERNATIVES[code]?.intro;
    if (
      code.startsWith('related') &&
      deletions.length > NAMES_MAX &&
      plan.alternatives.get(code)?.names.length === NAMES_MAX
    )
      intro = `To select the first ${NAMES_MAX}:`;
    if (items.length === 0) return [];
    return [
      renderList(heading, items),
      sentences.map((line) => paragraph(`  ${escapeControlCharacters(line)}`)),
      replacements.map((each) => commandLine(`    ${escapeControlCharacters(each)}`)),
      command === undefined
        ? undefined
        : [paragraph(`  ${intro ?? ''}`), render(`    ${escapeControlCharacters(command)}`)],
    ];
  });
}

/** Sorts what is not written. What controllers recreate is neither lost nor missed. */
function listUnwritten({ written, remarks }: UndeletePlan) {
  const writtenKeys = new Set(written.map(({ key }) => key));
  const mentioned = [...remarks].flatMap(([code, deletions]) => (code === 'created-by-controller' ? [] : deletions));
  const unwritten = [...new Map(mentioned.map((each) => [each.key, each])).values()].filter(
    ({ key }) => !writtenKeys.has(key),
  );
  const lostSet = new Set(LOSSES.flatMap((code) => remarks.get(code) ?? []));
  const listKeys = (test: (each: Deletion) => boolean) => unwritten.filter(test).map(({ key }) => key);
  return {
    lost: listKeys((each) => lostSet.has(each) && !each.mayNeverHaveExisted),
    possiblyLost: listKeys((each) => lostSet.has(each) && each.mayNeverHaveExisted),
    leftOut: listKeys((each) => !lostSet.has(each)),
  };
}

function formatTotals(plan: UndeletePlan, hasRanges: boolean): string {
  const { lost, possiblyLost, leftOut } = listUnwritten(plan);
  const count = pluralize(plan.written.length, plan.format === 'kubectl' ? 'object' : 'key');
  const target = plan.files.length > 0 ? ` to ${plan.files.map(({ path }) => path).join(' and ')}` : '';
  const totals = [
    (lost.length > 0 || (!hasRanges && possiblyLost.length === 0)) && `${lost.length} lost`,
    possiblyLost.length > 0 && `${possiblyLost.length} possibly lost`,
    hasRanges && `an unknown number ${lost.length + possiblyLost.length > 0 ? 'more ' : ''}may be lost`,
    plan.remarks.has('damaged') && `${plan.remarks.get('damaged')?.length} written but damaged`,
    leftOut.length > 0 && `${leftOut.length} left out`,
  ];
  return `Wrote ${count}${target}; ${totals.filter(Boolean).join(', ')}.`;
}

export function renderPlan(
  plan: UndeletePlan,
  history: DeletionHistory,
  ranges: readonly Row[],
  alternatives: ReadonlyMap<Remark, string>,
  render: Adviser = advice,
): Output {
  const { format, written, files, commands } = plan;
  const losses = [...renderRemarks(plan, alternatives, render, LOSSES), ...ranges.map(({ line }) => line)];
  if (ranges.length > 0) losses.push(paragraph(`  ${RANGE_NOTE}`));
  if (losses.length > 0) losses.push(...MORE_SOURCES.split('\n').map((line) => paragraph(`  ${line}`)));
  const lines = [paragraph(escapeControlCharacters(formatTotals(plan, ranges.length > 0))), ...losses];
  if (written.length > ROWS_MAX) lines.push(renderList('Written: %.', formatKindCounts(written)));
  else if (written.length > 0)
    lines.push(
      '',
      formatColumns('deleted', 'what'),
      ...Array.from(listDeletions(written, history, false), ({ line }) => line),
      '',
    );
  const codes = (Object.keys(REMARKS) as Remark[]).filter((code) => !LOSSES.includes(code));
  const remarks = renderRemarks(plan, alternatives, render, codes);
  const applicable = Object.entries(GENERAL_REMARKS.kubectl).flatMap(([resources, text]) =>
    written.some(({ object }) => resources.split(' ').includes(object?.resource ?? '')) ? text : [],
  );
  const general = format === 'kubectl' ? [...applicable, GENERAL_REMARKS.webhooks] : GENERAL_REMARKS.etcdctl;
  const commandLines = commands.map((command) => render(`  ${escapeControlCharacters(command)}`));
  const restore = [markStrings(general, paragraph), '', 'To restore them, run:', commandLines];
  return [lines, remarks, files.length > 0 ? restore : undefined];
}

export function toJsonRemarks({ remarks }: UndeletePlan, alternatives: ReadonlyMap<Remark, string>) {
  return {
    remarks: Object.fromEntries([...remarks].map(([code, deletions]) => [code, deletions.map(({ key }) => key)])),
    alternatives: Object.fromEntries(alternatives),
  };
}

export function toJsonPlan(plan: UndeletePlan, alternatives: ReadonlyMap<Remark, string>) {
  const { format, files, commands, claimReplacements, written } = plan;
  return {
    type: 'undelete',
    format,
    files: files.map(({ path }) => path),
    commands,
    claimReplacements,
    written: written.map(({ key }) => key),
    writtenByKind: Object.fromEntries(countBy(written, formatKind)),
    ...listUnwritten(plan),
    ...toJsonRemarks(plan, alternatives),
  };
}
