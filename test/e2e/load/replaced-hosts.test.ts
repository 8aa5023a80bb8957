import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { getLastBackupIndex, listBackup } from '../../../src/operate/backup/directory.ts';
import { eventually } from '../../support/eventually.ts';
import { withElectionTimeout } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startInTest } from '../commands/runner.ts';

const WRITE_PAUSE_MS = 25;

/** Plans six hosts with TLS, each with the flags of docs/guides/deploy.md. */
async function planHosts() {
  const directory = temporaryDirectory();
  const authority = await CertificateAuthority.create(join(directory, 'tls'));
  const admin = await authority.issueFile('admin', { name: 'admin', role: 'admin', hosts: [], days: 1 });
  const ports = await reservePorts(6);
  const getUrl = (id: string) => `https://127.0.0.1:${ports[Number(id) - 1]}`;
  const start = async (id: string, peerIds: readonly string[]) => {
    const [url, dataDir] = [getUrl(id), join(directory, id)];
    const tls = await authority.issueFile(`node-${id}`, { name: id, role: 'peer', hosts: ['127.0.0.1'], days: 1 });
    const peers = peerIds.map((each) => `${each}=${getUrl(each)}`).join(',');
    const flags = ['--id', id, '--listen', new URL(url).host, '--auto-join', '--peers', peers];
    const { flags: timing } = withElectionTimeout(1_000);
    const node = startInTest(['node', 'run', '--data-dir', dataDir, '--tls', tls, ...flags, ...timing]);
    let output = '';
    node.child.stdout?.on('data', (text) => (output += text));
    onTestFailed(() => void process.stderr.write(`node ${id}:\n${output}\n`));
    const waitForOutput = (pattern: RegExp) => eventually(`node ${id} logs ${pattern}`, () => pattern.test(output));
    return { ...node, id, url, dataDir, peerIds, waitForOutput };
  };
  return { admin, backupDir: join(directory, 'backup'), start };
}

it('a cluster outlives its first hosts, under writes, a watch, a lock and a backup, and then heals a node', async () => {
  const { admin, backupDir, start } = await planHosts();
  const firstIds = ['1', '2', '3'];
  let hosts = await Promise.all(firstIds.map((id) => start(id, firstIds)));
  for (const host of hosts) await host.waitForOutput(/ listens on /);
  const connect = () => ['--server', hosts.map(({ url }) => url).join(','), '--tls', admin];
  // The client and the backup are never given a new address.
  const servers = hosts.map(({ url }) => url);
  using client = createClient({ servers, credentials: new Credentials([admin]), timeoutMs: 60_000 });
  const lock = await client.lock('job', { ttlMs: 60_000 });
  await startInTest(['backup', backupDir, ...connect()]).line(/Copying new entries/);
  const watched: number[] = [];
  const watching = (async () => {
    for await (const { index } of client.watch({ key: 'count', from: 1 })) watched.push(index);
  })();
  const written: number[] = [];
  const stopWriting = new AbortController();
  onTestFinished(() => stopWriting.abort());
  const writing = (async () => {
    for (; !stopWriting.signal.aborted; await sleep(WRITE_PAUSE_MS))
      written.push((await client.put('count', String(written.length))).index);
  })();
  const failure = Promise.all([watching, writing]).then(String, String);
  onTestFailed(async () => void process.stderr.write(`clients: ${await failure}\n`));
  const waitForFollowers = async () => {
    const { index } = await client.put('mark', '');
    await eventually('the watch has caught up', () => watched.some((each) => each > index));
    await eventually('the backup has caught up', async () => getLastBackupIndex(await listBackup(backupDir)) > index);
  };

  // The steps of "Replace a dead host" in docs/guides/members.md. The leader goes first, while it is an old host.
  for (const id of ['4', '5', '6']) {
    const leader = await client.leader();
    const oldHosts = hosts.filter((host) => firstIds.includes(host.id));
    const dead = requirePresent(oldHosts.find((host) => host.id === leader.id) ?? oldHosts[0], 'an old host');
    dead.child.kill('SIGKILL');
    await dead.ended;
    await eventually('the old node is removed', async () => {
      const { code, stderr } = await raft([
        'config',
        'remove',
        dead.url,
        '--if-needed',
        '--timeout',
        '60',
        ...connect(),
      ]);
      // An election may interrupt the change (75).
      expect([0, 75], stderr).toContain(code);
      return code === 0;
    });
    const others = hosts.filter((host) => host !== dead);
    const added = await start(
      id,
      others.map((host) => host.id),
    );
    await added.waitForOutput(/this node is now a voter/);
    hosts = [...others, added];
    await waitForFollowers();
  }

  // Node 4 keeps its first flags, so only its damaged data names a host that is left.
  const stopped = requirePresent(hosts[0], 'node 4');
  stopped.child.kill('SIGTERM');
  await stopped.ended;
  await writeFile(join(stopped.dataDir, 'log/00000000000000000001.log'), 'damage', { flag: 'r+' });
  const damaged = await start(stopped.id, stopped.peerIds);
  await damaged.waitForOutput(/is damaged.*the old data is in .*this node is now a voter/s);
  await waitForFollowers();

  stopWriting.abort();
  await writing;
  await eventually('the watch has all writes', () => watched.at(-1) === written.at(-1));
  expect(watched).toEqual(written);
  const { members } = await client.status(damaged.url);
  expect(members.map(({ id, part }) => `${id} ${part}`).sort()).toEqual(['4 voter', '5 voter', '6 voter']);
  expect(lock.signal.aborted).toBe(false);
  expect(await client.locks()).toMatchObject([{ name: 'job', holders: [{ token: lock.token }] }]);
  expect(JSON.parse((await raft(['backup', 'verify', backupDir, '--json'])).stdout)).toMatchObject({
    ok: true,
    ranges: [{}],
  });
});
