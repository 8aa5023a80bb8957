// Runs the console examples of the backup guide, and compares their output.

import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { getLastBackupIndex, listBackup } from '../../../src/operate/backup/directory.ts';
import { readDocument } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { eventually } from '../../support/eventually.ts';
import { withElectionTimeout } from '../../support/real-cluster.ts';
import { reserveBasePort } from '../../support/reserve-ports.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { type Ended, patient, raft, startRaft } from '../commands/runner.ts';

const BACKUP = readDocument('docs/guides/backup.md');
/** That of the systemd unit. A removal waits for a multiple of it. */
const TIMING = withElectionTimeout(1_000).env;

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
