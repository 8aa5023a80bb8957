// Finds the old version of a key that the user takes for deleted, but that was overwritten.

import { isDeepStrictEqual } from 'node:util';
import type { ReplayedEntry, ReplaySource } from '../../log/replay/log-replay.ts';
import type { ForeignEffect } from '../../model/foreign-replay.ts';
import { buildManifest } from './manifest.ts';
import { readObject } from './stored-object.ts';

export interface OldVersion {
  /** The last revision or log index at which the key had this version. */
  readonly moment: { readonly revision: number } | { readonly at: bigint };
  readonly isObject: boolean;
}

/** Returns the version before the last change of each key, if it is known. A change of the status does not count. */
export async function readOldVersions(
  source: ReplaySource,
  keys: ReadonlySet<string>,
  decrypt = (_key: string, value: Uint8Array) => value,
): Promise<ReadonlyMap<string, OldVersion>> {
  const versions = new Map<string, OldVersion>();
  if (keys.size === 0) return versions;
  const needsValue = (key: string) => keys.has(key);
  const { batches } = await source.replay({ goal: 'changes', includesSavedRevisions: true, needsValue });
  for await (const batch of batches)
    for (const { frame, effect } of batch as readonly ReplayedEntry<ForeignEffect>[])
      for (const { key, before, after, isOutcomeUnknown } of effect.changes) {
        if (!keys.has(key) || after === null || isOutcomeUnknown) continue;
        const old = before && decrypt(key, before);
        if (old === null) versions.delete(key);
        else if (!isDeepStrictEqual(readContent(old), readContent(decrypt(key, after))))
          versions.set(key, describeVersion(old, frame.index, effect.revision));
      }
  return versions;
}

function describeVersion(value: Uint8Array, nextIndex: bigint, nextRevision: number | undefined): OldVersion {
  const { object, problem } = readObject(value);
  return {
    moment: nextRevision === undefined ? { at: nextIndex - 1n } : { revision: nextRevision - 1 },
    isObject: object !== undefined || problem === 'encrypted',
  };
}

function readContent(value: Uint8Array): object {
  const { object } = readObject(value);
  return object === undefined ? Buffer.from(value) : buildManifest(object);
}
