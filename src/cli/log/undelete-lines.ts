// The output of `raft log undelete`.

import { findEncryptionKey } from '../../inspect/etcd/kubernetes/decode-object.ts';
import type { Deletion, DeletionHistory } from '../../inspect/etcd/undelete/deletions.ts';
import { formatObjectName } from '../../inspect/etcd/undelete/object-key.ts';
import type { UndeletePlan } from '../../inspect/etcd/undelete/plan.ts';
import { ALTERNATIVES, GENERAL_REMARKS, REMARKS, type Remark } from '../../inspect/etcd/undelete/remarks.ts';
import { isTerminating, readObject } from '../../inspect/etcd/undelete/stored-object.ts';
import { getStoredValue } from '../../inspect/etcd/undelete/transactions.ts';
import { findBoundClaim } from '../../inspect/etcd/undelete/volumes.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { renderSuggestions, type SuggestionRenderer } from '../render-suggestions.ts';
import { formatEntryTime } from './log-lines.ts';

function formatName({ key, object, value }: Deletion): string {
  if (object === undefined) return key;
  return `${String(readObject(value).object?.kind ?? object.resource).toLowerCase()} ${formatObjectName(object)}`;
}

/** Lists the deletions in the order in which they began. If `isGrouped`, it only counts the objects in a container. */
export function* listDeletions(
  deletions: readonly Deletion[],
  { times, existing }: DeletionHistory,
  isGrouped: boolean,
) {
  const shown = deletions.toSorted((a, b) => a.start.latest - b.start.latest);
  const contents = new Map(shown.map((each) => [each, [] as Deletion[]]));
  for (const deletion of shown) if (deletion.container) contents.get(deletion.container)?.push(deletion);
  for (const [deletion, members] of contents) {
    const { key, object, start, container } = deletion;
    if (isGrouped && container !== undefined && contents.has(container)) continue;
    const hint = times.estimateTime(BigInt(start.earliest));
    const timeMs = start.timeMs ?? hint?.timeMs;
    const precision = start.earliest < start.latest ? 'after' : hint?.precision;
    const json = {
      type: 'deletion',
      key,
      resource: object?.resource ?? null,
      namespace: object?.namespace ?? null,
      name: object?.name ?? null,
      time: timeMs === undefined ? null : formatUtcTime(timeMs),
      timeIs: timeMs === undefined ? null : start.timeMs === undefined ? precision : 'about',
      deletedWith: container?.key ?? null,
      isTerminating: isTerminating(deletion),
      existsAgain: existing.has(key),
      isValueKnown: deletion.isValueKnown,
      isPossiblyOutdated: deletion.isPossiblyOutdated,
      ...(deletion.freePage && { freePage: deletion.freePage }),
      ...(deletion.mayNeverHaveExisted && { mayNeverHaveExisted: true }),
    };
    const countMembers = (test: (member: Deletion) => boolean, text: string) =>
      members.some(test) && `${members.filter(test).length} ${text}`;
    const marks = [
      members.length > 0 && `with ${pluralize(members.length, 'object')}`,
      countMembers((each) => each.freePage !== undefined, 'from free pages'),
      deletion.freePage && `${deletion.freePage} version from a free page`,
      countMembers((each) => each.isPossiblyOutdated, 'possibly outdated') ||
        (json.isPossiblyOutdated && !deletion.freePage && 'possibly outdated'),
      countMembers((each) => !each.isValueKnown, 'with unknown values') || (!json.isValueKnown && 'value unknown'),
      deletion.mayNeverHaveExisted && 'may never have existed',
      json.isTerminating && 'still terminating',
      json.existsAgain && 'exists again',
    ];
    const time = json.time === null ? 'unknown' : formatEntryTime(json.time, json.timeIs ?? undefined);
    yield { json, line: formatColumns(time, [formatName(deletion), ...marks].filter(Boolean).join(', ')) };
  }
}

export function formatColumns(time: string, what: string): string {
  return `${time.padEnd(20)}  ${escapeControlCharacters(what)}`;
}

const NAMES_MAX = 3;

/** Pods and ReplicaSets are many, and their generated names say little, so they come last. */
const rankName = ({ object }: Deletion) => Number(object?.resource === 'pods' || object?.resource === 'replicasets');

function describeEncryptionKeys(deletions: readonly Deletion[]): string {
  const labels = new Set(deletions.map((each) => findEncryptionKey(getStoredValue(each))?.label));
  const caveat = deletions.some(({ freePage }) => freePage)
    ? ' A value from a free page may be too damaged to decrypt.'
    : '';
  return `They need the ${[...labels].join(' and the ')}.${caveat}`;
}

export function renderPlan(
  { format, written, remarks, files, commands, claimReplacements }: UndeletePlan,
  history: DeletionHistory,
  alternatives: ReadonlyMap<Remark, string>,
  render: SuggestionRenderer = renderSuggestions,
): string {
  const lines = Object.entries(REMARKS).flatMap(([code, text]) => {
    const deletions = (remarks.get(code as Remark) ?? []).toSorted((a, b) => rankName(a) - rankName(b));
    const rest = deletions.length > NAMES_MAX ? [`and ${deletions.length - NAMES_MAX} more`] : [];
    const names = [...deletions.slice(0, NAMES_MAX).map(formatName), ...rest].join(', ');
    const [heading = '', ...advice] = text.split('\n');
    if (code === 'encrypted' || code === 'still-encrypted') advice.push(describeEncryptionKeys(deletions));
    if (code === 'volume-in-use') advice.push(`Claims: ${deletions.map(findBoundClaim).join(', ')}.`);
    if (code === 'claim-replaced') advice.push(...claimReplacements.map((each) => `  ${each}`));
    const command = alternatives.get(code as Remark);
    const isSubstitute = code === 'deleted-repeatedly' && deletions.length === written.length;
    const intro = isSubstitute ? 'For the earlier deletion, use this instead:' : ALTERNATIVES[code as Remark]?.intro;
    if (command !== undefined) advice.push(intro ?? '', `  ${render(command)}`);
    return names === '' ? [] : [heading.replace('%', () => names), ...advice.map((line) => `  ${line}`)];
  });
  if ([...remarks.values()].some(({ length }) => length > NAMES_MAX))
    lines.push('To list the deletions, omit --output. With --json, the remarks above have all their keys.');
  let summary: readonly string[] = [];
  if (files.length > 0) {
    const count = pluralize(written.length, format === 'kubectl' ? 'object' : 'key');
    const applicable = Object.entries(GENERAL_REMARKS.kubectl).flatMap(([resources, text]) =>
      written.some(({ object }) => resources.split(' ').includes(object?.resource ?? '')) ? text : [],
    );
    const table = [
      formatColumns('deleted', 'what'),
      ...Array.from(listDeletions(written, history, false), ({ line }) => line),
    ];
    summary = [`Wrote ${count} to ${files.map(({ path }) => path).join(' and ')}.`, '', ...table, ''];
    lines.push(
      ...(format === 'kubectl' ? [...applicable, GENERAL_REMARKS.webhooks] : GENERAL_REMARKS.etcdctl),
      '',
      'To restore them, run:',
      ...commands.map((command) => `  ${render(command)}`),
    );
  }
  return [...summary, ...lines].map(escapeControlCharacters).join('\n').replace('\n\n\n', '\n\n');
}

export function toJsonPlan({ format, files, commands, claimReplacements, written, remarks }: UndeletePlan) {
  return {
    type: 'undelete',
    format,
    files: files.map(({ path }) => path),
    commands,
    claimReplacements,
    written: written.map(({ key }) => key),
    remarks: Object.fromEntries([...remarks].map(([code, deletions]) => [code, deletions.map(({ key }) => key)])),
  };
}
