import type { SecretMasker } from '../../log/entry/secrets.ts';
import type { SelectionRequest } from '../../log/entry/selection.ts';
import type { RecordedChange } from '../../log/replay/change-window.ts';
import type { LockChange } from '../../log/replay/lock-changes.ts';
import type { ChangeSink, KeyChange, ReplayReadOptions, ReplaySource } from '../../log/replay/log-replay.ts';
import type { Decrypt } from '../../model/foreign-replay.ts';
import type { KeyStateItem } from '../../model/key-state.ts';

/** One key or lock, or all that have a prefix. */
export type BlameTarget = string | { readonly prefix: string };

/** The changes of one key or prefix, oldest first. */
export interface KeyHistory {
  /** The last index that was compacted away, or 0n. The history covers only later entries. */
  readonly startIndex: bigint;
  /** See `ReplayGaps.note`. */
  readonly note: string | undefined;
  /** The first index after the last range of missing entries; undefined if no entry is missing. */
  readonly indexAfterLastGap: bigint | undefined;
  readonly changes: AsyncIterable<KeyChange>;
  /** Call this after reading `changes`. Whether a native log has changed keys below the key, as in a folder. */
  isFolder(): boolean;
  /** Call this after reading `changes`. Returns the last known state, even if it predates the log. */
  getFinalState(): KeyStateItem | undefined;
  /** If a lock has the same name as the key, lists its holders at the end of the log. */
  listHeldLocks(): readonly LockChange[];
}

export interface KeyHistoryOptions extends ReplayReadOptions {
  /** Controls the masking of secrets. Default: no masking. */
  readonly secrets?: SecretMasker | undefined;
  readonly decrypt?: Decrypt | undefined;
}

/**
 * Streams the changes of a key or lock. A foreign log is read to its end first, because a later entry can alter the
 * time, revision or masking of an earlier change.
 */
export async function readKeyHistory(
  source: ReplaySource,
  target: BlameTarget,
  { secrets, decrypt, ...options }: KeyHistoryOptions = {},
): Promise<KeyHistory> {
  const key = typeof target === 'string' ? target : undefined;
  const prefix = typeof target === 'string' ? toFolderPrefix(target) : target.prefix;
  const selection = key === undefined ? { needsValue: (name: string) => name.startsWith(prefix) } : { key };
  const replay = await source.replay({
    ...options,
    ...selection,
    goal: 'changes',
    prefix,
    includesSavedRevisions: true,
  });
  const recorder = replay.createRecorder({ key, prefix, secrets, decrypt });
  const pendingChanges: RecordedChange<unknown>[] = [];
  const latestItems = new Map<string, unknown>();
  let isFolder = false;
  const sink: ChangeSink<unknown> = {
    add(change) {
      const isBelow = (change.key.startsWith(prefix) || change.plainKey?.startsWith(prefix)) && change.key !== key;
      if (key !== undefined && isBelow && !recorder.mayReviseEarlierChanges) isFolder = true;
      else if (key !== undefined || isBelow || change.coversKey?.(prefix)) pendingChanges.push(change);
      // Only a change that is still pending can be revised.
      if (recorder.mayReviseEarlierChanges && !change.isRefused && pendingChanges.at(-1) === change)
        latestItems.set(change.key, change.item);
    },
    findLatest: (name) => latestItems.get(name),
  };
  const takePendingChanges = () =>
    pendingChanges.splice(0).map((change) => {
      const keyChange = recorder.toKeyChange(change.item, change.key);
      // A copy would compute the lazy fields of a foreign change.
      const name = change.coversKey === undefined ? (change.plainKey ?? change.key) : `${change.key}…`;
      return key === undefined ? Object.assign(keyChange, { key: name }) : keyChange;
    });
  if (recorder.mayReviseEarlierChanges)
    for await (const batch of replay.batches) for (const entry of batch) recorder.record(entry, sink);
  async function* streamChanges(): AsyncGenerator<KeyChange, void> {
    if (recorder.mayReviseEarlierChanges) return yield* takePendingChanges();
    for await (const batch of replay.batches) {
      for (const entry of batch) recorder.record(entry, sink);
      yield* takePendingChanges();
    }
  }
  return {
    startIndex: replay.gaps.startIndex,
    note: replay.gaps.note,
    indexAfterLastGap: replay.gaps.indexesAfterGaps.at(-1),
    changes: streamChanges(),
    getFinalState: () => [...replay.listItems()].find((item) => item.key === key),
    isFolder: () => isFolder,
    listHeldLocks: () => replay.listHeldLocks?.().filter(({ name }) => name === key) ?? [],
  };
}

export function toFolderPrefix(key: string): string {
  return key.endsWith('/') ? key : `${key}/`;
}

export function hasKnownTime({ time, timeIs }: KeyChange): boolean {
  return time !== null && timeIs !== 'after';
}

/** A change whose time is unknown, or only a lower bound, may be in the range. */
export function isInRange(change: KeyChange, { from = 0n, since }: Pick<SelectionRequest, 'from' | 'since'>): boolean {
  const isEarlier = since !== undefined && hasKnownTime(change) && Date.parse(change.time ?? '') < since.getTime();
  return BigInt(change.index) >= from && !isEarlier;
}
