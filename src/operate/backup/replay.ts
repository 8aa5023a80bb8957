import { Replay } from '../../inspect/replay/replay.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { isKvSnapshot } from '../../raft/kv/kv-snapshot.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import { decodeConfigurationEntry } from '../../raft/model/entry.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { EntriesFile } from './directory.ts';
import { createDamagedFileError, type EntryBatch, getEntryTimeMs } from './files.ts';

/** Replays a backup's entries on a snapshot. Unless it is a key-value store, only the log position is tracked. */
export class BackupReplay {
  readonly #startSnapshot: Snapshot;
  readonly #kvReplay: Replay | undefined;
  #info: SnapshotInfo;
  #isHashVerified = true;

  constructor(startSnapshot: Snapshot) {
    this.#startSnapshot = startSnapshot;
    this.#info = startSnapshot.info;
    // The second argument is a key whose values to track. The empty key never exists, so nothing is tracked.
    this.#kvReplay = isKvSnapshot(decodeSessionSnapshot(startSnapshot.state).machineSnapshot)
      ? new Replay(startSnapshot, '')
      : undefined;
  }

  get info(): SnapshotInfo {
    return this.#info;
  }

  get stateHash(): number | undefined {
    return this.#kvReplay?.hash;
  }

  /** Whether the current state has matched a node's state hash. Also true if no entry has been replayed. */
  get isHashVerified(): boolean {
    return this.#isHashVerified || this.#kvReplay === undefined;
  }

  /**
   * Applies the entries of the file that follow the current position, up to `throughIndex`. `after` is the position
   * of the entry before the file's first. Returns whether the resulting state was compared with a node's state hash.
   * Throws `damaged` if the file belongs to another history.
   */
  apply(file: EntriesFile, { after, entries, stateHash }: EntryBatch, throughIndex = file.last): boolean {
    const { clusterId, index, term } = this.#info;
    if (after.clusterId !== clusterId)
      throw createDamagedFileError(file, `belongs to another cluster, ${after.clusterId}`);
    // The file must agree on the term at the current position, which is either within the file or just before it.
    if ((entries[index - file.first] ?? after).term !== term)
      throw createDamagedFileError(file, `does not follow entry ${index} of term ${term}`);
    for (const entry of entries.slice(index - after.index, throughIndex - after.index)) {
      if (entry.term < this.#info.term)
        throw createDamagedFileError(file, `does not follow entry ${this.#info.index} of term ${this.#info.term}`);
      this.#isHashVerified = false;
      this.#kvReplay?.apply({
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
        timeMs: getEntryTimeMs(entry) ?? this.#info.timeMs,
        ...(configuration && { configuration: { index: entry.index, configuration } }),
      };
    }
    // The entries may have raised the cluster's feature level beyond what this release supports.
    if ((this.#kvReplay?.level ?? 0) > LEVEL_MAX) throw createOtherVersionError(`Could not apply ${file.path}`);
    if (throughIndex < file.last || stateHash === undefined || this.stateHash === undefined) return false;
    if (this.stateHash !== stateHash)
      throw createDamagedFileError(file, `leads to another state than a node had after entry ${file.last}`);
    this.#isHashVerified = true;
    return true;
  }

  /** Throws `unsupported` if entries were applied and the state machine is not the key-value store. */
  toSnapshot(): Snapshot {
    const { index } = this.#startSnapshot.info;
    if (this.#info.index === index) return this.#startSnapshot;
    if (this.#kvReplay === undefined)
      throw new RaftError(
        'unsupported',
        'This backup is not of the key-value store, so only its snapshots can be restored.',
        { suggestions: [`The nearest one: --index ${index}`] },
      );
    const state = this.#kvReplay.serializeState();
    return { info: { ...this.#info, level: this.#kvReplay.level }, state, bytes: state.length };
  }
}
