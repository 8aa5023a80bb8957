import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { BackupStager } from '../../../src/operate/staging/backup-stager.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { SampleBackup } from './sample-backup.ts';

let scratch: string;

beforeEach(() => {
  scratch = temporaryDirectory();
  vi.stubEnv('TMPDIR', scratch);
  return () => void vi.unstubAllEnvs();
});

async function stageRanges(stager: BackupStager) {
  await stager.stage({ isForReplay: true });
  return stager.logs.map((log) => `${log.snapshotIndex}-${log.lastIndex}`);
}

it('starts from the nearest intact snapshot, in private directories', async () => {
  const backup = await SampleBackup.create();
  await backup.saveThrough(4);
  const snapshot = await backup.saveSnapshot();
  await backup.saveThrough(8);
  expect(await stageRanges(new BackupStager(backup.dir, { after: 6, last: 6 }))).toEqual(['4-6']);
  writeFileSync(snapshot, 'junk');
  const stager = new BackupStager(backup.dir, { after: 6, last: 6 });
  expect(await stageRanges(stager)).toEqual(['1-6']);
  expect([...stager.damage.keys()]).toEqual([snapshot]);
  if (process.platform !== 'win32')
    for (const name of readdirSync(scratch)) expect(statSync(join(scratch, name)).mode & 0o077).toBe(0);
});

it("does not replay another cluster's entries", async () => {
  const backup = await SampleBackup.create();
  const file = await backup.saveThrough(4, 'theirs');
  const stager = new BackupStager(backup.dir, { after: 1, last: 4 });
  expect(await stageRanges(stager)).toEqual(['1-1']);
  expect(stager.damage.get(file)?.message).toContain('another cluster');
});

it('continues after a file that is pruned meanwhile, and records the gap', async () => {
  const backup = await SampleBackup.create();
  await backup.saveThrough(3);
  const pruned = await backup.saveThrough(5);
  await backup.saveSnapshot();
  await backup.saveThrough(8);
  const stager = new BackupStager(backup.dir, { after: 1, last: 8 });
  const ranges = stageRanges(stager);
  while (stager.stagedBytes === 0) await new Promise(setImmediate);
  rmSync(pruned);
  expect(await ranges).toEqual(['1-3', '5-8']);
  expect(stager.gaps).toEqual([{ after: 3, last: 5 }]);
});
