// Runs the console examples of the guides to members, backups and deployment, and compares their output.

import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { getLastBackupIndex, listBackup } from '../../../src/operate/backup/directory.ts';
import { readDocument, readSection } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { eventually } from '../../support/eventually.ts';
import { withElectionTimeout } from '../../support/real-cluster.ts';
import { reserveBasePort, reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { type Ended, patient, raft, startRaft } from '../commands/runner.ts';

const BACKUP = readDocument('docs/guides/backup.md');
const DEPLOY = readDocument('docs/guides/deploy.md');
const MEMBERS = readDocument('docs/guides/members.md');
/** The only section of the members guide whose examples need a deployed cluster. */
const DEAD_HOST = readSection('docs/guides/members.md', 'Replace a dead host');
const NEW_NODE = readSection('docs/guides/members.md', 'Start a new node with systemd');
/** That of the systemd unit. A removal waits for a multiple of it. */
const TIMING = withElectionTimeout(1_000).env;

function extract(text: string, pattern: RegExp): string {
  return requirePresent(pattern.exec(text)?.[1], String(pattern));
}

/** Runs a page's commands in one directory. `adapt` replaces the page's hosts, ports and times. */
function createShell(cwd: string, env: Readonly<Record<string, string>>, adapt = (text: string) => text) {
  const start = (command: string) => {
    const running = startRaft(patient(adapt(command).split(' ').slice(1)), { cwd, env });
    onTestFinished(() => void running.child.kill('SIGKILL'));
    return running;
  };
  const compare = ({ code, stdout, stderr }: Ended, { command, shown }: ConsoleExample) => {
    const printed = `${stdout}${stderr}`.replaceAll(`${cwd}/`, './');
    expect(code, `${command}\n${printed}`).toBe(0);
    expectShown(printed, { command, shown: adapt(shown) });
  };
  const check = async (example: ConsoleExample) => compare(await start(example.command).ended, example);
  return { start, compare, check, run: (command: string) => check({ command, shown: '' }) };
}

async function startLocalCluster(size: number): Promise<TestCluster> {
  const cluster = await TestCluster.create('raft-data', { env: TIMING });
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  await cluster.do(`cluster up -n ${size} --base-port ${cluster.basePort} --detach`);
  return cluster;
}

it('the members guide shows what its commands print in a local cluster', async () => {
  const cluster = await startLocalCluster(5);
  // Removing the leader would cause an election.
  await cluster.do('leader transfer node1');
  const shell = createShell(dirname(cluster.dir), TIMING);
  const examples = findConsoleExamples(MEMBERS.replace(DEAD_HOST, ''));
  expect(examples).not.toEqual([]);
  for (const example of examples) await shell.check(example);
});

it('the backup guide shows what its commands print', async () => {
  const cluster = await startLocalCluster(1);
  const cwd = dirname(cluster.dir);
  const basePort = await reserveBasePort();
  let beforeMistake = '';
  const shell = createShell(cwd, {}, (text) =>
    text.replace(/--at \S+/, `--at ${beforeMistake}`).replace('--base-port 0', `--base-port ${basePort}`),
  );
  using client = await cluster.connect();
  const putAndBackUp = async (key: string, value: string) => {
    const { index } = await client.put(key, value);
    await eventually(
      'the backup has the write',
      async () => getLastBackupIndex(await listBackup(join(cwd, 'backup'))) >= index,
    );
  };
  async function checkContinuousBackup(example: ConsoleExample): Promise<void> {
    const backup = shell.start(example.command);
    await backup.line(/Copying new entries/);
    await putAndBackUp('color', 'blue');
    beforeMistake = new Date().toISOString();
    await putAndBackUp('color', 'green');
    await client.put('config/limit', '0');
    await client.delete('config/mode');
    await putAndBackUp('config/test', '1');
    backup.child.kill('SIGINT');
    shell.compare(await backup.ended, example);
  }

  await cluster.put({ 'config/limit': '100', 'config/mode': 'safe' });
  try {
    for (const example of findConsoleExamples(BACKUP))
      await (example.command.includes('--keep') ? checkContinuousBackup(example) : shell.check(example));
  } finally {
    await raft(['cluster', 'down', '--dir', 'restored'], { cwd });
  }
  expect(await client.get('config/mode')).toBe('safe');
});

it('a cluster can be deployed, and a dead host replaced, as the guides show', async () => {
  const cwd = temporaryDirectory();
  const ports = await reservePorts(4);
  const toLoopback = (text: string) => text.replaceAll(/10\.0\.0\.(\d):7600/g, (_, id) => `127.0.0.1:${ports[id - 1]}`);
  const env = {
    RAFT_SERVER: toLoopback(extract(DEPLOY, /^export RAFT_SERVER=(.*)/m)),
    RAFT_TLS: extract(DEPLOY, /^export RAFT_TLS=(.*)/m).replace('$PWD', cwd),
  };
  const shell = createShell(cwd, { ...TIMING, ...env }, toLoopback);
  /** Takes the certificate and the peers from `steps`, and the flags from the deployment guide. */
  async function startHost(id: string, steps: string) {
    await shell.run(extract(steps, /^(raft tls issue --node .*)/m).replaceAll(/\b1\b/g, id));
    const flags = extract(DEPLOY, /"RAFT_FLAGS=(.*?)"/)
      .replace('$peers', extract(steps, /^peers=(.*)/m))
      .replaceAll('$id', id);
    return shell.start(`raft node run --data-dir data-${id} --tls tls/node-${id}.pem ${flags}`);
  }
  async function check(example: ConsoleExample): Promise<void> {
    if (example.command !== 'raft status') return await shell.check(example);
    // A node may still be joining, or answer too late on a busy host.
    const status = await eventually('all voters answer', async () => {
      const ended = await shell.start(example.command).ended;
      return ended.stdout.match(/ (leader|follower) +voter /g)?.length === 3 && /1 of 3/.test(ended.stdout) && ended;
    });
    shell.compare(status, example);
  }

  for (const command of extract(DEPLOY, /^(raft tls init\n.*)/m).split('\n')) await shell.run(command);
  await startHost('1', DEPLOY);
  await startHost('2', DEPLOY);
  const third = await startHost('3', DEPLOY);
  await third.line(/is ready to serve/);
  const examples = findConsoleExamples(DEPLOY);
  expect(examples).not.toEqual([]);
  for (const example of examples) await check(example);

  // An election could interrupt the removal, so the node that dies must not be the leader.
  await shell.run('raft leader transfer node-1');
  third.child.kill('SIGKILL');
  await eventually('the leader has lost contact with node 3', async () =>
    /node-3 +voter +no /.test((await shell.start('raft config get').ended).stdout),
  );
  const [removal, ...others] = findConsoleExamples(DEAD_HOST);
  await check(requirePresent(removal, 'the removal'));
  await (await startHost(extract(NEW_NODE, /^id=(.*)/m), NEW_NODE)).line(/is ready to serve/);
  for (const example of others) await check(example);
});
