import { Replay } from '../../inspect/replay/replay.ts';
import { RaftError } from '../../lib/errors.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { isKvSnapshot } from '../../raft/kv/kv-snapshot.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import { decodeConfigurationEntry } from '../../raft/model/entry.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import type { EntriesFile } from './directory.ts';
import { damaged, type Entries, timeOfEntry } from './files.ts';

/** The state of a backup, from a snapshot on. Of a machine other than the key-value store, it only follows the position. */
export class BackupReplay {
  readonly #start: Snapshot;
  readonly #replay: Replay | undefined;
  #info: SnapshotInfo;
  #isConfirmed = true;

  constructor(start: Snapshot) {
    this.#start = start;
    this.#info = start.info;
    // No key has an empty name, so it keeps no second copy of the values.
    this.#replay = isKvSnapshot(decodeSessionSnapshot(start.state).machine)
      ? new Replay(start, '')
      : undefined;
  }

  get info(): SnapshotInfo {
    return this.#info;
  }

  get hash(): number | undefined {
    return this.#replay?.hash;
  }

  /** False while no hash from a node has covered the last entries. Always true for machines that are not replayed. */
  get isConfirmed(): boolean {
    return this.#isConfirmed || this.#replay === undefined;
  }

  /**
   * Applies the entries of a file that come next, up to an index. Returns whether the state was then compared with that of
   * a node. Errors: `damaged` if the file belongs to another history.
   */
  apply(file: EntriesFile, { after, entries, stateHash }: Entries, through = file.last): boolean {
    const { clusterId, index, term } = this.#info;
    if (after.clusterId !== clusterId) throw damaged(file, `belongs to another cluster, ${after.clusterId}`);
    if ((entries[index - file.first] ?? after).term !== term)
      throw damaged(file, `does not follow entry ${index} of term ${term}`);
    for (const entry of entries.slice(index - after.index, through - after.index)) {
      if (entry.term < this.#info.term)
        throw damaged(file, `does not follow entry ${this.#info.index} of term ${this.#info.term}`);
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
        timeMs: timeOfEntry(entry) ?? this.#info.timeMs,
        ...(configuration && { configuration: { index: entry.index, configuration } }),
      };
    }
    if ((this.#replay?.level ?? 0) > LEVEL_MAX) throw createOtherVersionError(`Could not apply ${file.path}`);
    if (through < file.last || stateHash === undefined || this.hash === undefined) return false;
    if (this.hash !== stateHash)
      throw damaged(file, `leads to another state than a node had after entry ${file.last}`);
    this.#isConfirmed = true;
    return true;
  }

  /** Errors: `unsupported` if entries of another machine would have to be applied. */
  snapshot(): Snapshot {
    const { index } = this.#start.info;
    if (this.#info.index === index) return this.#start;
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
