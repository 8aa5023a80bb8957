import type { ForeignReplay, SavedReplay, SavedStateSource } from '../../inspect/model/foreign-replay.ts';
import type { ServerFiles } from '../../inspect/model/log-format.ts';
import { SCAN_CHUNK_BYTES, UNUSED_SNAPSHOT_CHECK_BYTES_MAX } from '../../lib/limits.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { readBoltMeta } from '../containers/bbolt-pages.ts';
import { SnapshotLoader } from './snapshot-loader.ts';
import { findSnapshotProblem, listHashicorpSnapshots, readSnapshotMeta } from './snapshots.ts';
import { readVaultKeys, VAULT_DATABASE_FILE } from './vault/database.ts';

/** Lists the snapshots and `vault.db`, from which a replay can start. `raftDirectory` is relative to the log. */
export async function listSavedStates(raftDirectory: string, files: ServerFiles): Promise<readonly SavedStateSource[]> {
  const snapshots = await listHashicorpSnapshots(raftDirectory, files);
  return [
    ...snapshots.map(({ path, index }) => ({ index, ...openSnapshot(path, files) })),
    openVaultDatabase(`${raftDirectory}/../${VAULT_DATABASE_FILE}`, files),
  ];
}

function openSnapshot(path: string, files: ServerFiles): SavedStateSource {
  return {
    async read(needsFullValue, onUnreadable) {
      const saved = await loadSnapshot(path, files, needsFullValue);
      if (saved === undefined) onUnreadable?.();
      return saved;
    },
    async isSuspect() {
      const meta = await readSnapshotMeta(path, files);
      if (meta !== undefined && meta.stateBytes > UNUSED_SNAPSHOT_CHECK_BYTES_MAX) return false;
      return (await findSnapshotProblem(path, files, meta)) !== undefined;
    },
  };
}

function openVaultDatabase(path: string, files: ServerFiles): SavedStateSource {
  return {
    read: (needsFullValue, onUnreadable) =>
      files.read(path, function* () {
        const saved = yield* readVaultKeys(needsFullValue);
        if (saved === undefined) onUnreadable?.();
        return saved;
      }),
    isSuspect: async () => (await files.read(path, lacksBoltMeta)) === true,
  };
}

function* lacksBoltMeta(): ReadSteps<boolean> {
  return (yield* readBoltMeta()) === undefined;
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
  for (let position = 0; ;) {
    const chunk = yield { position, length: SCAN_CHUNK_BYTES };
    loader.feed(chunk);
    position += chunk.length;
    if (chunk.length < SCAN_CHUNK_BYTES) return loader.replay;
  }
}
