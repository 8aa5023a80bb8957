// Compares two states key by key. A first pass keeps one hash for each key, and a second reads only those that differ.

import { areBytesEqual, toBytes } from '../../../lib/bytes.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import type { SecretMasker } from '../../log/entry/secrets.ts';
import { toBinaryKey } from '../../model/binary-key.ts';
import { formatStoredValue } from '../../model/foreign-replay.ts';
import type { KeySource } from '../../model/history.ts';
import { checkItem, type KeyStateItem, UNDECODABLE_MARK } from '../../model/key-state.ts';
import { KeyTable } from '../../model/key-table.ts';
import { loadForeign } from '../../open/foreign-files.ts';

export interface KeyDifference {
  /** `rewritten` means that the value is the same, but its revisions, version, lease or deadline are not. */
  readonly op: 'added' | 'removed' | 'changed' | 'rewritten';
  readonly before: KeyStateItem | undefined;
  readonly after: KeyStateItem | undefined;
  /** Compares the values field by field, if both are objects of Kubernetes. */
  readonly describeFields?: Awaited<ReturnType<typeof loadFieldDiff>>;
}

/** Yields the keys that differ, in the order of their bytes. */
export async function* diffKeys(
  sources: readonly [KeySource, KeySource],
  prefix = '',
): AsyncGenerator<KeyDifference, void> {
  const binaryPrefix = toBinaryKey(toBytes(prefix));
  const isSelected = (key: string) => key.startsWith(binaryPrefix);
  const hashes = new KeyTable();
  for (const [side, source] of sources.entries())
    await source.hashKeys((key, hash) => {
      if (isSelected(key)) hashes.getRow(key)[side] = hash;
    });
  const isDifferent = (key: string) => {
    const row = isSelected(key) ? hashes.getRow(key) : [];
    return row[0] !== row[1];
  };
  const [oldKeys, newKeys] = [await sources[0].findKeys(isDifferent), await sources[1].findKeys(isDifferent)];
  for (const key of [...oldKeys.keys(), ...[...newKeys.keys()].filter((each) => !oldKeys.has(each))].sort()) {
    const [before, after] = [await oldKeys.get(key)?.(), await newKeys.get(key)?.()];
    if (before === undefined || after === undefined) yield { op: before ? 'removed' : 'added', before, after };
    else if (!areBytesEqual(toBytes(before.value), toBytes(after.value)))
      yield { op: 'changed', before, after, describeFields: await loadFieldDiff(after) };
    else if (describeMetadataDiff(before, after) !== '') yield { op: 'rewritten', before, after };
  }
}

/** Any store can hold an object of Kubernetes, as JSON or after its prefix. Other text needs none of that code. */
async function loadFieldDiff({ value }: KeyStateItem) {
  return typeof value === 'string' && !/"kind"|^k8s/.test(value) ? undefined : (await loadForeign()).describeObjectDiff;
}

/** Describes a difference in the words of `raft log blame`. */
export function describeKeyDifference(
  { op, before, after, describeFields }: KeyDifference,
  masker: SecretMasker,
): string {
  const isMasked = masker.isMaskingOn && (before?.isSecret === true || after?.isSecret === true);
  const summarize = (item: KeyStateItem | undefined) => {
    if (item === undefined) return [];
    if (checkItem(item) === 'undecodable') return UNDECODABLE_MARK;
    const value = masker.maskValue(item);
    return item.words ?? item.describe?.(value) ?? formatStoredValue(value);
  };
  const summarizeBoth = () => (isMasked ? '(masked)' : [before, after].flatMap(summarize).join(' -> '));
  if (before === undefined || after === undefined) return summarizeBoth();
  const metadata = describeMetadataDiff(before, after);
  if (op === 'rewritten') return metadata;
  const mask = (value: Uint8Array) => masker.maskParts(value, after.maskParts);
  const isOpaque = isMasked || [before, after].some((item) => checkItem(item) === 'undecodable');
  const objectDiff = isOpaque ? undefined : describeFields?.(toBytes(before.value), toBytes(after.value), mask);
  // A write changes the revision. If it is the same, one of the two values is corrupt, or from another cluster.
  const isSameWrite = after.revision !== undefined && before.revision === after.revision;
  return `${objectDiff ?? summarizeBoth()}${isSameWrite ? `, although both are from revision ${after.revision}` : ''}`;
}

function describeMetadataDiff(before: KeyStateItem, after: KeyStateItem): string {
  const [oldFields, newFields] = [listMetadata(before), listMetadata(after)];
  // A database of Vault does not record revisions.
  const hasRevisions = before.revision !== undefined && after.revision !== undefined;
  return Object.keys({ ...oldFields, ...newFields })
    .filter((name) => oldFields[name] !== newFields[name] && (name !== 'revision' || hasRevisions))
    .map((name) => `${name}: ${oldFields[name] ?? '(none)'} -> ${newFields[name] ?? '(none)'}`)
    .join(', ');
}

export function listMetadata(item: KeyStateItem): Readonly<Record<string, unknown>> {
  const { index, revision, expiresAtMs, properties } = item;
  return { index, revision, expires: expiresAtMs && formatUtcTime(expiresAtMs), ...properties };
}
