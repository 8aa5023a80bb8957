import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { ForeignReplay, SavedKeys } from '../foreign-replay.ts';
import type { ServerFiles } from '../log-format.ts';
import { SavedRows } from './saved-rows.ts';
import { problemIn, snapshotsIn } from './snapshots.ts';
import { readVaultKeys, STATE_FILE } from './vault/state.ts';

/** The snapshots of Consul or Nomad, or the database of Vault. `raftDirectory` is `raft`, from the directory of the log. */
export async function savedKeys(raftDirectory: string, files: ServerFiles): Promise<readonly SavedKeys[]> {
  const snapshots = await snapshotsIn(raftDirectory, files);
  const database = `${raftDirectory}/../${STATE_FILE}`;
  return [
    ...snapshots.map(({ path, index, term }) => ({
      index,
      read: async (isWanted: (key: string) => boolean) => {
        if ((await problemIn(path, files)) !== undefined) return undefined;
        const replay = await files.read(`${path}/state.bin`, () => readRows(isWanted));
        return replay && { replay, index, term };
      },
    })),
    { read: async (isWanted) => await files.read(database, () => readVaultKeys(isWanted)) },
  ];
}

function* readRows(isWanted: (key: string) => boolean): Reading<ForeignReplay | undefined> {
  const rows = new SavedRows(isWanted);
  for (let position = 0; ; ) {
    const piece = yield { position, length: SCAN_CHUNK_BYTES };
    rows.add(piece);
    position += piece.length;
    if (piece.length < SCAN_CHUNK_BYTES) return rows.replay;
  }
}
