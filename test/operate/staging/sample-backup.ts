import { Readable } from 'node:stream';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { getBackupSnapshotPath, getEntriesPath, getGapMarkerPath } from '../../../src/operate/backup/directory.ts';
import { writeBackupSnapshot, writeEntriesFile, writeMarker } from '../../../src/operate/backup/files.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { type Entry, encodePayload } from '../../../src/raft/model/entry.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const toTimeMs = (index: number) => Date.UTC(2020, 0, 1, 0, index);
export const toSampleTime = (index: number) => new Date(toTimeMs(index)).toISOString();

/** A backup that begins with a snapshot at index 1. Entry N sets the key `n` to N, at minute N. */
export class SampleBackup {
  readonly dir = temporaryDirectory();
  readonly #machine = new SessionMachine(toMachine(new KvMachine()));
  #position = { clusterId: 'ours', index: INDEX_ZERO, term: term(1) };

  static async create(): Promise<SampleBackup> {
    const backup = new SampleBackup();
    backup.#applyThrough(1);
    await backup.saveSnapshot();
    return backup;
  }

  async saveThrough(last: number, clusterId = 'ours'): Promise<string> {
    const after = { ...this.#position, clusterId };
    const entries = this.#applyThrough(last);
    await writeEntriesFile(this.dir, {
      after,
      entries,
      frames: encodeFrames(entries),
      stateHash: this.#machine.hash(),
    });
    return getEntriesPath(this.dir, { first: after.index + 1, last, isMerged: false });
  }

  async skipThrough(last: number): Promise<void> {
    await writeMarker(getGapMarkerPath(this.dir, this.#position.index + 1, last));
    this.#applyThrough(last);
    await this.saveSnapshot();
  }

  async saveSnapshot(): Promise<string> {
    const voters = [{ id: nodeId('1'), url: null, incarnation: null }];
    const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
    const info = { ...this.#position, timeMs: toTimeMs(this.#position.index), configuration };
    await writeBackupSnapshot(this.dir, Readable.from(encodeSnapshot(info, this.#machine.snapshot() ?? [])));
    return getBackupSnapshotPath(this.dir, info.index);
  }

  #applyThrough(last: number): readonly Entry[] {
    return Array.from({ length: last - this.#position.index }, () => {
      const index = logIndex(this.#position.index + 1);
      const command = encodeUtf8(`put n ${index}`);
      this.#position = { ...this.#position, index };
      this.#machine.apply(index, command);
      return { index, term: term(1), command: encodePayload({ kind: 'command', timeMs: toTimeMs(index), command }) };
    });
  }
}
