import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadSnapshotArgument } from '../../../src/cli/backup/snapshot-argument.ts';
import { writeRecordingPage } from '../../../src/cli/cluster/recording.ts';
import { formatTopText } from '../../../src/cli/tui/top/top-text.ts';
import { startNode } from '../../../src/node/start-node.ts';
import { listBackup } from '../../../src/operate/backup/directory.ts';
import { runBackup } from '../../../src/operate/backup/runner.ts';
import { verifyBackup } from '../../../src/operate/backup/verify.ts';
import { readRecording } from '../../../src/operate/recording/read-recording.ts';
import { restoreNodes } from '../../../src/operate/recovery/restore-nodes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { reserveFixedPorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/in-process.ts';
import { unusedUrl } from '../commands/runner.ts';
import {
  RELEASES_WITH_BACKUPS,
  RELEASES_WITH_SNAPSHOTS,
  readSavedState,
  summarizePoll,
  unpackSavedFiles,
} from './saved-files.ts';
import { fetchItems, itemsInLog, RELEASE_LEVELS } from './stored-data.ts';

const PATIENT = { timeoutMs: 60_000 };

async function startSingleNode(dataDir: string, url: string) {
  const node = await startNode({ dataDir, listen: new URL(url).host, logger: { info() {}, warn() {} } });
  await node.ready(PATIENT).catch(async (error: unknown) => {
    await node.stop();
    throw error;
  });
  return node;
}

/** Restores a snapshot file or a backup as `raft snapshot restore` does, and checks the new node. */
async function expectRestored(release: string, path: string): Promise<void> {
  const [dataDir, url] = [join(dirname(path), 'restored'), await unusedUrl()];
  const snapshot = await loadSnapshotArgument(path, { at: undefined, index: undefined }, () => {});
  await restoreNodes({ snapshot, nodes: [{ id: nodeId('1'), name: 'node1', url, dataDir }] });
  await using node = await startSingleNode(dataDir, url);
  // A restore gives each lease a new ID, so that the clients of the old cluster cannot renew it.
  const items = readSavedState(release).items.map((item) => ({ ...item, lease: item.lease && expect.any(Number) }));
  expect(await fetchItems(node.client)).toEqual(items);
  await node.client.put('later', 'yes', PATIENT);
  expect(node.status().level).toBe(RELEASE_LEVELS[release]);
}

it.for(RELEASES_WITH_SNAPSHOTS)('replays every frame of a recording of %s', async (release) => {
  const path = unpackSavedFiles(release).recording;
  const { frames } = readSavedState(release);
  const recording = await readRecording(path);
  expect(recording.damageWarning).toBeUndefined();
  expect(recording.overviews.map(summarizePoll)).toEqual(frames);
  expect(new Set(frames.map(({ leader }) => leader)).size).toBeGreaterThan(1);
  for (const overview of recording.overviews)
    expect(formatTopText(overview, { columns: 120 })).toMatch(/^(?!.*(undefined|NaN)).*node3/s);
  await writeRecordingPage(`${path}.html`, recording);
  expect(readFileSync(`${path}.html`, 'utf8')).toContain('node3');
});

// A log command takes over this process while it runs, so these tests run before any node starts in it.
it.for(RELEASES_WITH_BACKUPS)('the log commands read a backup of %s', async (release) => {
  const { backup } = unpackSavedFiles(release);
  const { items, goodAt } = readSavedState(release);
  expect(await itemsInLog(backup, raft)).toEqual(items);
  expect(await raft(['log', 'state', backup, '--at', String(goodAt), '--value', 'limit'])).toMatchObject({
    code: 0,
    stdout: 'good',
  });
  expect(await raft(['log', 'blame', 'limit', backup])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('"good" -> "bad"'),
  });
});

describe.concurrent('with nodes', () => {
  it.for(RELEASES_WITH_SNAPSHOTS)('restores a snapshot file of %s', async (release, { onTestFinished }) => {
    await expectRestored(release, unpackSavedFiles(release, temporaryDirectory(onTestFinished)).snapshot);
  });

  it.for(RELEASES_WITH_BACKUPS)('verifies and restores a backup of %s', async (release, { onTestFinished }) => {
    const { backup } = unpackSavedFiles(release, temporaryDirectory(onTestFinished));
    const { problems, ranges, hashes } = await verifyBackup(await listBackup(backup));
    expect(problems).toEqual([]);
    expect(ranges).toMatchObject([{ to: { index: readSavedState(release).goodAt + 1 } }]);
    expect(hashes).toBeGreaterThan(0);
    await expectRestored(release, backup);
  });

  it.for(RELEASES_WITH_BACKUPS)(
    'keeps the locks and leases of %s, and continues its backup',
    async (release, context) => {
      const { cluster, backup } = unpackSavedFiles(release, temporaryDirectory(context.onTestFinished));
      const { url, items, locks } = readSavedState(release);
      using _port = await reserveFixedPorts([Number(new URL(url).port)]);
      await using node = await startSingleNode(join(cluster, 'node1'), url);
      expect(await fetchItems(node.client)).toEqual(items);
      expect(items.filter(({ lease }) => lease !== undefined)).toHaveLength(2);
      const waiters = [expect.objectContaining({ owner: 'waiter' })];
      expect(await node.client.locks()).toEqual(locks.map((lock) => ({ waiters, ...lock })));

      const conditions = locks.flatMap(({ name, holders }) => holders.map(({ token }) => ({ lock: name, token })));
      expect(conditions).toHaveLength(2);
      const changes = [{ op: 'put', key: 'fenced', value: 'yes' }] as const;
      const written = await node.client.transaction({ conditions, changes }, PATIENT);
      expect.assert(written.applied);

      const target = { servers: [url], localCluster: undefined, credentials: undefined };
      await runBackup(target, { dir: backup, isOnce: true, stopSignal: context.signal, report: () => {} });
      expect(await verifyBackup(await listBackup(backup))).toMatchObject({
        problems: [],
        ranges: [{ to: { index: written.index } }],
      });
    },
  );
});
