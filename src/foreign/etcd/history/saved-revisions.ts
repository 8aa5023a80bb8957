// Weaves the revisions that only etcd's database or a backup has into the replay of its log.

import { collectItems, throwIfHeapIsFull } from '../../../inspect/log/foreign/bounded-memory.ts';
import { readForeignBatches } from '../../../inspect/log/foreign/read.ts';
import type { TimeHint } from '../../../inspect/model/foreign-replay.ts';
import type { AppliedBatches, AppliedEntry, ChangePlanRequest } from '../../../inspect/model/history.ts';
import type { ForeignFormat, SegmentItem } from '../../../inspect/model/log-format.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { createUnreadableFileError } from '../database-file.ts';
import { type PlacedFile, readPastKeys } from './etcd-past.ts';
import { toRevisionLog } from './revision-log.ts';

type Batches = AppliedBatches<SegmentItem>;

interface WeaveOptions extends ChangePlanRequest {
  readonly format: ForeignFormat;
}

/** `files` are ordered by age. Without `log`, an entry's index is its revision. */
export async function* weaveSavedRevisions(
  files: readonly PlacedFile[],
  log: Batches | undefined,
  options: WeaveOptions,
): Batches {
  // A file supplies its revisions up to the entry from which the log is replayed exactly.
  const pending = files.map((file, position) => {
    // The index of a backup from before a restore means nothing in this log.
    const isBeforeRestore = files.slice(position + 1).some(({ index }) => index <= file.index);
    const { index, revision } = file.place?.anchor ?? {
      index: isBeforeRestore ? -1n : file.index,
      revision: file.lastRevision,
    };
    return { file, index, revision };
  });
  if (log !== undefined) pending.sort((a, b) => Number(a.index - b.index));
  let knownRevision = 0;
  let exactIndex: bigint | undefined;
  async function* supplyBefore(index: bigint | undefined): Batches {
    for (let next = pending[0]; next !== undefined && (index === undefined || next.index < index); next = pending[0]) {
      pending.shift();
      if (next.revision > knownRevision && exactIndex !== next.index)
        yield* replayRevisions(next.file, { knownRevision, lastRevision: next.revision }, log !== undefined, options);
      knownRevision = Math.max(knownRevision, next.revision);
      exactIndex = next.index;
    }
  }
  for await (const batch of log ?? []) {
    let entries: AppliedEntry<SegmentItem>[] = [];
    for (const entry of batch) {
      const { index } = entry.frame;
      if ((pending[0]?.index ?? index) < index) {
        yield entries;
        entries = [];
        yield* supplyBefore(index);
      }
      // The next file may have the effect of this entry as a revision, which must not be listed twice.
      if (!entry.isExact && index >= (pending[0]?.file.place?.firstCause ?? index + 1n)) continue;
      entries.push(exactIndex === index - 1n && entry.followsGap ? { ...entry, followsGap: false } : entry);
      knownRevision = entry.effect.revision ?? knownRevision;
      exactIndex = entry.isExact ? index : undefined;
    }
    yield entries;
  }
  yield* supplyBefore(undefined);
}

async function* replayRevisions(
  file: PlacedFile,
  { knownRevision, lastRevision }: { readonly knownRevision: number; readonly lastRevision: number },
  hidesIndexes: boolean,
  { format, needsValue, needsRestoredItems, includesAllKeys, signal }: WeaveOptions,
): Batches {
  const startRevision = Math.max(knownRevision, file.firstRevision);
  const replay = (await readPastKeys(file, needsValue, { revision: startRevision }))?.replay;
  if (replay === undefined) throw createUnreadableFileError(file.name);
  const location = toRevisionLog(format, file.path, file.name);
  // An entry without changes carries the state, because the file may have no later revision.
  const frame = { offset: 0, index: hidesIndexes ? 0n : BigInt(startRevision), term: 0n, command: EMPTY_BYTES };
  const segmentItem = { segment: location.segments[0], item: { type: 'entry', frame } } as const;
  const restored = needsRestoredItems ? collectItems(replay.listItems()) : undefined;
  const followsGap = startRevision > Math.max(1, knownRevision);
  yield [{ segmentItem, frame, effect: { changes: [] }, restored, followsGap, isExact: true }];
  let earlierTime: TimeHint | undefined;
  for await (const batch of readForeignBatches(location, { signal })) {
    throwIfHeapIsFull();
    yield batch.flatMap(({ segment, item }) => {
      if (item.type === 'problem') throw createUnreadableFileError(file.name);
      if (item.frame.index <= startRevision || item.frame.index > lastRevision) return [];
      const effect = replay.apply(item.frame, includesAllKeys);
      if (!hidesIndexes) return { segmentItem: { segment, item }, frame: item.frame, effect, isExact: true };
      // Without an index, the time of an entry cannot be estimated later from those of its neighbours.
      const time = effect.time ?? earlierTime;
      earlierTime = time && { timeMs: time.timeMs, precision: 'after' };
      const frame = { ...item.frame, index: 0n };
      return { segmentItem: { segment, item: { ...item, frame } }, frame, effect: { ...effect, time }, isExact: true };
    });
  }
}
