import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import type { ForeignReplay, SavedReplay, SavedStateSource } from '../model/foreign-replay.ts';
import type { ServerFiles } from '../model/log-format.ts';
import { SnapshotLoader } from './snapshot-loader.ts';
import { findSnapshotProblem, listHashicorpSnapshots, readSnapshotMeta } from './snapshots.ts';
import { readVaultKeys, VAULT_DATABASE_FILE } from './vault/database.ts';

/** Lists the snapshots and `vault.db`, from which a replay can start. `raftDirectory` is relative to the log. */
export async function listSavedStates(raftDirectory: string, files: ServerFiles): Promise<readonly SavedStateSource[]> {
  const snapshots = await listHashicorpSnapshots(raftDirectory, files);
  const vaultDatabasePath = `${raftDirectory}/../${VAULT_DATABASE_FILE}`;
  return [
    ...snapshots.map(({ path, index }) => ({
      index,
      read: (needsFullValue: (key: string) => boolean) => loadSnapshot(path, files, needsFullValue),
    })),
    { read: async (needsFullValue) => await files.read(vaultDatabasePath, () => readVaultKeys(needsFullValue)) },
  ];
}

/** Loads the snapshot in the directory `path`. Returns undefined if it is damaged. */
export async function loadSnapshot(
  path: string,
  files: ServerFiles,
  needsFullValue: (key: string) => boolean,
): Promise<SavedReplay | undefined> {
  const meta = await readSnapshotMeta(path, files);
  if (meta === undefined || (await findSnapshotProblem(path, files, meta)) !== undefined) return undefined;
  const replay = await files.read(`${path}/state.bin`, () => loadReplayFromSnapshot(needsFullValue));
  return replay && { replay, index: meta.index, term: meta.term };
}

function* loadReplayFromSnapshot(needsFullValue: (key: string) => boolean): ReadSteps<ForeignReplay | undefined> {
  const loader = new SnapshotLoader(needsFullValue);
  for (let position = 0; ; ) {
    const chunk = yield { position, length: SCAN_CHUNK_BYTES };
    loader.feed(chunk);
    position += chunk.length;
    if (chunk.length < SCAN_CHUNK_BYTES) return loader.replay;
  }
}
