import { Replay } from '../../inspect/replay/replay.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { isKvSnapshot } from '../../raft/kv/kv-snapshot.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import { decodeConfigurationEntry } from '../../raft/model/entry.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { EntriesFile } from './directory.ts';
import { createDamagedFileError, type EntryBatch, getEntryTime } from './files.ts';

/**
 * Replays a backup's entries on top of a snapshot. For state machines other than the key-value store, it tracks only
 * the log position.
 */
export class BackupReplay {
  readonly #startSnapshot: Snapshot;
  readonly #replay: Replay | undefined;
  #info: SnapshotInfo;
  #isConfirmed = true;

  constructor(startSnapshot: Snapshot) {
    this.#startSnapshot = startSnapshot;
    this.#info = startSnapshot.info;
    // `Replay` keeps its own copy of the values of the keys that it is told to track. Pass the empty key, which never
    // exists, so that it keeps none.
    this.#replay = isKvSnapshot(decodeSessionSnapshot(startSnapshot.state).machineSnapshot)
      ? new Replay(startSnapshot, '')
      : undefined;
  }

  get info(): SnapshotInfo {
    return this.#info;
  }

  get hash(): number | undefined {
    return this.#replay?.hash;
  }

  /**
   * Whether the state after the last applied entry has been checked against a state hash that a node reported. Always
   * true for state machines that are not replayed.
   */
  get isConfirmed(): boolean {
    return this.#isConfirmed || this.#replay === undefined;
  }

  /**
   * Applies the file's next entries, up to `throughIndex`. `after` is the position of the entry before the file's
   * first. Returns whether the resulting state was compared with a node's state hash. Throws `damaged` if the file
   * belongs to another history.
   */
  apply(file: EntriesFile, { after, entries, stateHash }: EntryBatch, throughIndex = file.last): boolean {
    const { clusterId, index, term } = this.#info;
    if (after.clusterId !== clusterId)
      throw createDamagedFileError(file, `belongs to another cluster, ${after.clusterId}`);
    if ((entries[index - file.first] ?? after).term !== term)
      throw createDamagedFileError(file, `does not follow entry ${index} of term ${term}`);
    for (const entry of entries.slice(index - after.index, throughIndex - after.index)) {
      if (entry.term < this.#info.term)
        throw createDamagedFileError(
          file,
          `does not follow entry ${this.#info.index} of term ${this.#info.term}`,
        );
      this.#isConfirmed = false;
      this.#replay?.apply({
        offset: 0,
        index: BigInt(entry.index),
        term: BigInt(entry.term),
        command: entry.command,
      });
      const configuration = decodeConfigurationEntry(entry.command);
      this.#info = {
        ...this.#info,
        index: entry.index,
        term: entry.term,
        timeMs: getEntryTime(entry) ?? this.#info.timeMs,
        ...(configuration && { configuration: { index: entry.index, configuration } }),
      };
    }
    // The entries may have raised the cluster's feature level beyond what this release supports.
    if ((this.#replay?.level ?? 0) > LEVEL_MAX) throw createOtherVersionError(`Could not apply ${file.path}`);
    if (throughIndex < file.last || stateHash === undefined || this.hash === undefined) return false;
    if (this.hash !== stateHash)
      throw createDamagedFileError(file, `leads to another state than a node had after entry ${file.last}`);
    this.#isConfirmed = true;
    return true;
  }

  /**
   * Returns the current state as a snapshot. Throws `unsupported` if that needs entries of a state machine other than
   * the key-value store.
   */
  toSnapshot(): Snapshot {
    const { index } = this.#startSnapshot.info;
    if (this.#info.index === index) return this.#startSnapshot;
    if (this.#replay === undefined)
      throw new RaftError(
        'unsupported',
        'This backup is not of the key-value store, so only its snapshots can be restored.',
        {
          suggestions: [`The nearest one: --index ${index}`],
        },
      );
    const state = this.#replay.serializeState();
    return { info: { ...this.#info, level: this.#replay.level }, state, bytes: state.length };
  }
}
