// Formats the output of `raft log state`.

import { formatCommandPreview } from '../../inspect/log/entry/preview.ts';
import { isMaskedValue } from '../../inspect/log/entry/secrets.ts';
import { toKeyBytes } from '../../inspect/model/binary-key.ts';
import { qualifyKey } from '../../inspect/model/foreign-entry.ts';
import {
  checkItem,
  type KeyState,
  type KeyStateItem,
  type StateObject,
  UNDECODABLE_MARK,
} from '../../inspect/model/key-state.ts';
import { toBytes, tryDecodeUtf8 } from '../../lib/bytes.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { pluralize } from '../../lib/text/pluralize.ts';

export function renderObjects(objects: readonly StateObject[]): string {
  const lines = objects.map(({ type, name, namespace, properties }) => {
    const details = Object.entries(properties).flatMap(([field, value]) =>
      typeof value === 'boolean' ? (value ? field : []) : `${field} ${value}`,
    );
    return `${type} ${formatPreview(qualifyKey({ key: name, namespace }))}  (${formatPreview(details.join(', '))})\n`;
  });
  return lines.length === 0 ? '' : `\n${lines.join('')}`;
}

/** Returns the bytes of a key that is not UTF-8, and so is not identified by its text. */
function findBinaryKey({ key, record }: KeyStateItem): Uint8Array | undefined {
  return record !== undefined && key.includes('\uFFFD') ? toKeyBytes(record.key) : undefined;
}

export function toJsonItem(item: KeyStateItem, value: Uint8Array) {
  const { key, namespace, index, revision, properties } = item;
  const binaryKey = findBinaryKey(item);
  // A native value is never masked, and UTF-8 would lose its unpaired surrogates.
  const text = typeof item.value === 'string' ? item.value : tryDecodeUtf8(value);
  const content = text === undefined ? { value: null, base64: Buffer.from(value).toString('base64') } : { value: text };
  return {
    key,
    keyBase64: binaryKey && Buffer.from(binaryKey).toString('base64'),
    namespace,
    ...(isMaskedValue(item, value) ? { masked: true } : content),
    ...(revision === undefined ? { index } : { revision }),
    ...properties,
    undecodable: checkItem(item) === 'undecodable' || undefined,
  };
}

/** Adds what `raft kv import` needs to know. `value` is the item's value after masking. */
export function toStateJsonItem(item: KeyStateItem, value: Uint8Array) {
  const lease = item.record?.lease ?? item.lease;
  return { type: 'item', ...toJsonItem(item, value), lease, expiresAtMs: item.expiresAtMs, ttlMs: item.ttlMs };
}

export function formatItemLine(item: KeyStateItem, value: Uint8Array): string {
  const { words, describe, isSecret, index, revision, properties, expiresAtMs } = item;
  const expires = expiresAtMs && formatUtcTime(expiresAtMs);
  const metadata = Object.entries({ index, revision, expires, ...properties }).filter(
    ([, field]) => field !== undefined,
  );
  const metadataText = metadata.map((field) => field.join(' ')).join(', ');
  const summary = isSecret === true ? undefined : (words ?? describe?.(value));
  let preview = formatPreview(summary ?? value);
  if (checkItem(item) === 'undecodable') preview = `${summary || !preview ? '' : `${preview}, `}${UNDECODABLE_MARK}`;
  return `${formatPreview(findBinaryKey(item) ?? qualifyKey(item))} = ${preview}${metadataText === '' ? '' : `  (${metadataText})`}`;
}

export function formatStateHeading(
  { index, term, revision, objects = [] }: KeyState,
  keyCount: number,
  prefix: string,
  matchCount: number,
): string {
  // Only Nomad has objects, and it calls its keys variables.
  const noun = objects.length > 0 ? 'variable' : 'key';
  if (index === 0n && revision === undefined && keyCount === 0) return 'No keys exist before the first entry.';
  // A salvaged or newly restored database has keys, but no index.
  const indexText = index === 0n ? 'in this database' : `as of index ${index} (term ${term})`;
  const position = revision === undefined ? indexText : `as of revision ${revision}`;
  if (keyCount === 0) return `No ${noun}s ${position}.`;
  if (prefix !== '') {
    const matchText = `${matchCount} of ${pluralize(keyCount, noun)} ${matchCount === 1 ? 'starts' : 'start'}`;
    return `${matchText} with "${formatPreview(prefix)}" ${position}${matchCount === 0 ? '.' : ':'}`;
  }
  return `${pluralize(keyCount, noun)} ${position}:`;
}

function formatPreview(text: string | Uint8Array): string {
  return formatCommandPreview(toBytes(text), /* charactersMax */ 200);
}
