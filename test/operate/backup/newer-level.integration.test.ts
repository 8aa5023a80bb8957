import { expect, it, onTestFinished, vi } from 'vitest';
import { describeBackupEvent } from '../../../src/cli/backup/backup-lines.ts';
import { createClient, startNode } from '../../../src/index.ts';
import { getLastBackupIndex, listBackup } from '../../../src/operate/backup/directory.ts';
import type { BackupEvent } from '../../../src/operate/backup/events.ts';
import { type BackupOptions, runBackup } from '../../../src/operate/backup/runner.ts';
import * as levels from '../../../src/raft/model/level.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PATIENT = { timeout: 30_000 };
const OUTDATED = { code: 'unsupported', suggestions: [expect.stringContaining('restart the backup')] };

/** Loads a second copy of the source, which supports one more level. */
async function loadNextRelease() {
  vi.resetModules();
  vi.doMock('../../../src/raft/model/level.ts', () => ({ ...levels, LEVEL_MAX: levels.LEVEL_MAX + 1 }));
  onTestFinished(() => {
    vi.doUnmock('../../../src/raft/model/level.ts');
    vi.resetModules();
  });
  return { ...(await import('../../../src/index.ts')), ...(await import('../../../src/operate/backup/verify.ts')) };
}

it('keeps copying at an unknown level, prunes nothing, and fails only at the end', async () => {
  const dir = temporaryDirectory();
  const options = {
    dataDir: temporaryDirectory(),
    listen: `127.0.0.1:${await reservePorts(1)}`,
    electionTimeoutMs: 50,
  };
  const target = { servers: [`http://${options.listen}`], localCluster: undefined, credentials: undefined };
  using client = createClient({ servers: target.servers, timeoutMs: 60_000 });
  const events: BackupEvent[] = [];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const backUp = (changes: Partial<BackupOptions>) =>
    runBackup(target, { dir, stopSignal: stop.signal, report: (event) => events.push(event), ...changes }).catch(
      (error: unknown) => error,
    );
  const listEvents = () => events.map(({ type }) => type);
  const write = async () => (await client.command('put a b')).index;
  {
    await using _node = await startNode(options);
    await write();
    await backUp({ isOnce: true });
    await write();
    // This adds a second snapshot, so that the next run with `keepMs` could prune the first.
    await backUp({ isOnce: true, keepMs: 1 });
  }
  const { snapshots } = await listBackup(dir);
  expect(snapshots).toHaveLength(2);
  const next = await loadNextRelease();
  await using node = await next.startNode(options);
  await write();
  await node.finishUpgrade();

  events.length = 0;
  const running = backUp({ keepMs: 50 });
  await vi.waitFor(() => expect(listEvents()).toContain('following'), PATIENT);
  const index = await write();
  await vi.waitFor(async () => expect(getLastBackupIndex(await listBackup(dir))).toBe(index), PATIENT);
  stop.abort();
  expect(await running).toMatchObject(OUTDATED);
  expect(listEvents()).toEqual(['keeping', 'not-replayed', 'following', 'stopped']);
  expect(events.map(describeBackupEvent)[1]).toContain('--keep is suspended');

  const lastIndex = await write();
  expect(await backUp({ isOnce: true, keepMs: 1 })).toMatchObject(OUTDATED);
  const backup = await listBackup(dir);
  expect(backup.snapshots).toEqual(snapshots);
  expect(await next.verifyBackup(backup)).toMatchObject({ ok: true, ranges: [{ to: { index: lastIndex } }] });
});
