import { readdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { brotliCompressSync } from 'node:zlib';
import { create } from 'tar';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { getLastBackupIndex, listBackup } from '../../../src/operate/backup/directory.ts';
import { readRecording } from '../../../src/operate/recording/read-recording.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { jsonLines, raft, startRaft } from '../commands/runner.ts';
import {
  locateSavedFiles,
  RELEASES_WITH_BACKUPS,
  readSavedState,
  type SavedState,
  summarizePoll,
} from './saved-files.ts';
import { fetchItems, RELEASES, successful } from './stored-data.ts';

/** Each new leader grants a lease its full time again, so it outlasts any test. */
const TTL_MS = 3_600_000;
/** A key's own TTL does not start again, so its deadline must outlast the fixture. */
const EXPIRES_AT_MS = Date.UTC(2100, 0, 1);

/** Adds a backup, a snapshot file, their cluster and a recording to the fixtures, and returns their name. */
export async function recordSavedFiles(release: string): Promise<string> {
  const name = `${release}-saved`;
  await using cluster = await TestCluster.create();
  const directory = dirname(cluster.dir);
  const files = locateSavedFiles(directory);
  // With a port of its own, this cluster does not have to wait for the tests of others.
  const port = Math.max(...RELEASES_WITH_BACKUPS.map((each) => Number(new URL(readSavedState(each).url).port))) + 1;
  await cluster.do(`cluster up -n 1 --detach --base-port ${port}`);
  const state: SavedState = {
    ...(await writeAndBackUp(cluster, files.backup)),
    frames: await recordFailover(files.recording),
  };
  await cluster.do(`snapshot save ${files.snapshot}`, 'cluster down');
  await rm((await cluster.node('node1')).outputPath);
  const archive = await buffer(create({ cwd: directory, portable: true }, await readdir(directory)));
  await writeFile(join(RELEASES, `${name}.tar.br`), brotliCompressSync(archive));
  await writeFile(join(RELEASES, `${name}.json`), `${JSON.stringify(state)}\n`);
  return name;
}

/** Writes keys, deadlines, locks and leases before a backup starts and while it runs, for its snapshot and for its entries. */
async function writeAndBackUp(cluster: TestCluster, dir: string): Promise<Omit<SavedState, 'frames'>> {
  using client = await cluster.connect();
  const send = (command: object) => client.command(JSON.stringify(command));
  async function write(prefix: string): Promise<void> {
    await client.put(`${prefix}/text`, 'Zwölf Boxkämpfer\n日本語 🚀 "quoted" \\');
    await client.put(`${prefix}/long`, 'x'.repeat(20_000));
    await client.put(`${prefix}/deleted`, 'yes');
    const changes = [
      { op: 'put', key: `${prefix}/empty`, value: '' },
      { op: 'delete', key: `${prefix}/deleted` },
    ];
    await send({ op: 'txn', changes });
    const { lease } = JSON.parse(decodeUtf8((await send({ op: 'grant', ttlMs: TTL_MS })).response));
    await client.put(`${prefix}/leased`, 'yes', { lease });
    await client.put(`${prefix}/session`, 'first', { expiresAtMs: EXPIRES_AT_MS });
    await client.put(`${prefix}/session`, 'second', { keepTtl: true });
    await client.increment(`${prefix}/counter`);
    await client.put(`${prefix}/cleared/key`, 'yes');
    await client.deletePrefix(`${prefix}/cleared/`);
    await client.put(`${prefix}/expired`, 'yes', { ttlMs: 1_000 });
    await eventually('the key has expired', async () => (await client.getItem(`${prefix}/expired`)) === undefined);
    for (const owner of ['holder', 'waiter'])
      await send({ op: 'lock', lock: prefix, owner, ttlMs: TTL_MS, wait: true });
  }

  await write('before');
  await cluster.do(`backup ${dir} --once`);
  const backup = cluster.start('backup', dir);
  const waitForBackup = (index: number) =>
    eventually('the backup has caught up', async () => Number(getLastBackupIndex(await listBackup(dir))) >= index);
  await write('during');
  const { index: goodAt } = await client.put('limit', 'good');
  await waitForBackup(goodAt);
  await waitForBackup((await client.put('limit', 'bad')).index);
  backup.child.kill('SIGINT');
  await backup.ended;
  const { url } = await cluster.node('node1');
  return { url, items: await fetchItems(client), locks: await client.locks(), goodAt };
}

/** Records three nodes, whose leader is killed and comes back. */
async function recordFailover(file: string): Promise<SavedState['frames']> {
  await using cluster = await TestCluster.up(3);
  // With --dir, the recording could have the path of this directory.
  const servers = (await cluster.read()).nodes.map(({ url }) => url).join();
  const top = startRaft(['top', '--record', file, '--interval', '0.5', '--server', servers]);
  const waitForPoll = (runningCount: number) =>
    eventually(`the recording shows ${runningCount} nodes that accept writes`, async () => {
      const poll = (await readRecording(file).catch(() => undefined))?.overviews.at(-1);
      return poll?.canWrite && poll.nodes.filter(({ state }) => state === 'running').length === runningCount;
    });
  try {
    await waitForPoll(3);
    const { name } = await cluster.leader();
    await cluster.do(`cluster kill ${name}`);
    await waitForPoll(2);
    await cluster.do(`cluster start ${name}`);
    await waitForPoll(3);
  } finally {
    top.child.kill('SIGINT');
    await top.ended;
  }
  const polls = jsonLines(successful(await raft(['top', '--replay', file, '--json'])));
  return (polls as Parameters<typeof summarizePoll>[0][]).map(summarizePoll);
}
