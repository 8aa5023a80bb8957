import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import { eventually } from '../../support/eventually.ts';
import { THIS_PROGRAM } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

/** Returns three nodes that are not started yet. The first is the only initial member. */
async function createNodes() {
  const directory = temporaryDirectory();
  const ports = await reservePorts(3);
  const createNode = (id: number) => {
    const url = `http://127.0.0.1:${ports[id - 1]}`;
    const dataDir = join(directory, String(id));
    let child: ChildProcess | undefined;
    let output = '';
    const kill = async () => {
      if (child?.kill('SIGKILL')) await once(child, 'exit');
    };
    onTestFinished(kill);
    onTestFailed(() => void process.stderr.write(`node ${id}:\n${output}\n`));
    const spawnNode = (args: readonly string[], program = THIS_PROGRAM) => {
      output = '';
      child = spawn(process.execPath, [program, 'node', ...args, '--data-dir', dataDir]);
      for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (output += text));
    };
    const flags = ['--id', String(id), '--listen', new URL(url).host, '--election-timeout-ms', '1000', '--auto-join'];
    return {
      url,
      dataDir,
      kill,
      start: (program?: string) => spawnNode(['run', ...flags, '--peers', `1=http://127.0.0.1:${ports[0]}`], program),
      rejoin: (server: string) => spawnNode(['rejoin', '--server', server]),
      waitUntilReady: () =>
        eventually(`node ${id} is ready`, async () => (await fetch(`${url}/readyz`)).ok || undefined),
      waitForOutput: (text: string) =>
        eventually(`node ${id} logs "${text}"`, () => output.includes(text) || undefined),
      fetchStatus: () => eventually(`node ${id} answers`, async () => (await fetchNodeStatuses([url], {}))[0]),
      put: async (key: string, timeoutMs = 60_000) => {
        using client = createClient({ servers: url, timeoutMs });
        await client.put(key, 'yes');
      },
      listKeys: async () => {
        using client = createClient({ servers: url, timeoutMs: 60_000 });
        return [...(await client.list()).keys()];
      },
    };
  };
  return [createNode(1), createNode(2), createNode(3)] as const;
}

type Node = Awaited<ReturnType<typeof createNodes>>[number];

async function startAll(nodes: readonly Node[], program?: string): Promise<void> {
  for (const node of nodes) node.start(program);
  for (const node of nodes) await node.waitUntilReady();
}

async function wipe(node: Node): Promise<void> {
  await node.kill();
  rmSync(node.dataDir, { recursive: true });
}

it('a wiped sole founder stops once a member reaches it, and keeps its data until it is told to rejoin', async () => {
  const [founder, ...members] = await createNodes();
  await startAll([founder, ...members]);
  await founder.put('old');
  await wipe(founder);
  for (const member of members) await member.kill();
  await startAll([founder]);
  await founder.put('new');
  const { clusterId } = await founder.fetchStatus();
  const expectStopped = async () => {
    await eventually('it is outdated', async () => (await founder.fetchStatus()).isOutdated || undefined);
    await expect(founder.put('refused', 3_000)).rejects.toMatchObject({ code: 'no-leader' });
    expect(await founder.fetchStatus()).toMatchObject({ clusterId, role: 'follower' });
    expect((await fetch(`${founder.url}/readyz`)).status).toBe(503);
  };

  await startAll(members);

  await expectStopped();
  await founder.waitForOutput(`raft node rejoin --data-dir ${founder.dataDir} --server ${members[0].url}`);
  const { commitIndex } = await founder.fetchStatus();
  await founder.waitForOutput(`Either may be the original: cluster ${clusterId} here has commit index ${commitIndex}`);
  for (const node of [founder, ...members]) await node.kill();
  founder.start();
  await expectStopped();
  await founder.waitForOutput(`raft recover apply ${founder.dataDir}`);
  await founder.kill();
  expect(readdirSync(founder.dataDir)).not.toContain('before-rejoin-1');
  expect((await raft(['log', 'blame', 'new', founder.dataDir])).code).toBe(0);

  await startAll(members);
  founder.rejoin(members[0].url);
  await founder.waitUntilReady();
  expect(await founder.listKeys()).toEqual(['old']);
});

it.for(['has a second voter', 'was recovered'] as const)(
  'a cluster that %s keeps accepting writes when a member of an earlier one reaches it',
  async (kind) => {
    const [founder, leftover, newcomer] = await createNodes();
    await startAll([founder, leftover]);
    await leftover.kill();
    await wipe(founder);
    await startAll(kind === 'was recovered' ? [founder] : [founder, newcomer]);
    if (kind === 'was recovered') {
      leftover.start();
      // The status shows the mark before it is on disk, where the recovery looks for it.
      await eventually('it is marked', () => readdirSync(founder.dataDir).includes('outdated') || undefined);
      for (const node of [founder, leftover]) await node.kill();
      const { code, stderr } = await raft(['recover', 'apply', founder.dataDir]);
      expect(code, stderr).toBe(0);
      await startAll([founder]);
    }

    leftover.start();
    await founder.waitForOutput('Refused a message');

    await founder.put('new');
    expect(await founder.fetchStatus()).toMatchObject({ isOutdated: false });
  },
);
