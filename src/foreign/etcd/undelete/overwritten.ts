// Finds the old version of a key that the user takes for deleted, but that was overwritten.

import { isDeepStrictEqual } from 'node:util';
import type { ReplayedEntry, ReplaySource } from '../../../inspect/log/replay/log-replay.ts';
import type { ForeignEffect } from '../../../inspect/model/foreign-replay.ts';
import { toBytes } from '../../../lib/bytes.ts';
import { buildManifest } from './manifest.ts';
import { readObject } from './stored-object.ts';

export interface OldVersion {
  /** A revision or log index at which the key had this version. */
  readonly moment: { readonly revision: number } | { readonly at: bigint };
  readonly isObject: boolean;
}

/** Returns the last known version of each key that differs from its current one. A change of the status does not count. */
export async function readOldVersions(
  source: ReplaySource,
  keys: ReadonlySet<string>,
  decrypt = (_key: string, value: Uint8Array) => value,
): Promise<ReadonlyMap<string, OldVersion>> {
  const versions = new Map<string, OldVersion>();
  if (keys.size === 0) return versions;
  const latest = new Map<string, OldVersion & { readonly content: object }>();
  const needsValue = (key: string) => keys.has(key);
  const { batches } = await source.replay({
    goal: 'changes',
    includesSavedRevisions: true,
    needsRestoredItems: true,
    needsValue,
  });
  for await (const batch of batches)
    for (const entry of batch)
      for (const { key, value, moment } of listValues(entry as ReplayedEntry<ForeignEffect>, keys)) {
        const { object, problem } = readObject(decrypt(key, value));
        const content = object === undefined ? Buffer.from(value) : buildManifest(object);
        const previous = latest.get(key);
        if (previous !== undefined && !isDeepStrictEqual(previous.content, content)) versions.set(key, previous);
        latest.set(key, { moment, content, isObject: object !== undefined || problem === 'encrypted' });
      }
  return versions;
}

/** Lists the values that the keys are known to have had just before and just after an entry. */
function* listValues({ frame, effect, restored = [] }: ReplayedEntry<ForeignEffect>, keys: ReadonlySet<string>) {
  const locate = (offset: number) =>
    effect.revision === undefined ? { at: frame.index + BigInt(offset) } : { revision: effect.revision + offset };
  for (const { key, value, revision } of restored)
    if (keys.has(key)) yield { key, value: toBytes(value), moment: revision === undefined ? locate(-1) : { revision } };
  for (const { key, before, after, isOutcomeUnknown } of effect.changes) {
    if (!keys.has(key) || isOutcomeUnknown) continue;
    if (before !== null) yield { key, value: before, moment: locate(-1) };
    if (after !== null) yield { key, value: after, moment: locate(0) };
  }
}
