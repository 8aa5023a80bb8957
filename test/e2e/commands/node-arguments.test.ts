// Only the shared resolver knows `leader`, so a command that takes it also takes names, IDs and addresses.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

interface Command {
  readonly id: string;
  readonly args: Record<string, { name: string; description?: string }>;
  readonly flags: Record<string, { name: string; helpValue?: string }>;
}

/** What a line prints in a cluster of one node, and the command that makes that node run again. */
const ROWS: readonly (readonly [line: string, output: RegExp, restore?: string])[] = [
  ['status leader', /node1 is running/],
  ['log bisect leader --when size(state)>0', /blue/],
  ['log blame color leader', /blue/],
  ['log diff leader --alone', /committed up to/],
  ['log diff leader node1 --server URL', /same member was given twice/],
  ['log dump leader', /color/],
  ['log dump leader --server URL', /node1 via/],
  ['log export leader', /color/],
  ['log inspect leader', /color/],
  ['log repair leader --from leader', /must be the log of another node/],
  ['log state leader', /blue/],
  ['log stats leader', /entries/],
  ['log undelete leader', /is not etcd data/],
  ['log verify leader', /node1.*ok/],
  ['recover plan leader', /no recovery is needed/],
  ['recover apply leader', /no recovery is needed/],
  ['config add leader', /Nothing to change/],
  ['config promote leader', /Nothing to change/],
  ['config remove leader', /voter/],
  ['config set leader --learner leader', /node1 is listed twice/],
  ['leader transfer leader', /node1 is the leader/],
  ['node may-stop leader --server URL', /Do not stop node1/],
  ['node rejoin leader', /Without this node/],
  ['cluster logs leader', /^node1 /],
  ['cluster partition leader', /You named every node/],
  ['cluster remove leader', /would remove every voter/],
  ['cluster restart leader', /fewer than 3 voters/],
  ['cluster start leader', /node1 .*running/],
  ['cluster resume leader', /node1 .*running/],
  ['cluster pause leader', /node1 .*paused.*\nPaused node1, the leader\./s, 'cluster resume node1'],
  ['cluster stop leader', /node1 .*stopped/, 'cluster start'],
  ['cluster kill leader', /node1 .*stopped.*\nKilled node1, the leader\./s, 'cluster start'],
];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create('raft-data');
  await cluster.do(`cluster up -n 1 --base-port ${cluster.basePort} --detach`);
  await cluster.put({ color: 'blue' });
});

afterAll(() => cluster[Symbol.asyncDispose]());

const run = (line: string) => raft(line.split(' '), { cwd: dirname(cluster.dir) });

it('every argument and flag that takes a node has a row', () => {
  const manifest = readFileSync(new URL('../../../oclif.manifest.json', import.meta.url), 'utf8');
  const takesNode = (text = '') => /^(log|member)s?\b|\b(node|voter)s?\b/i.test(text);
  const uses = Object.values<Command>(JSON.parse(manifest).commands).flatMap(({ id, args, flags }) => {
    const command = id.replaceAll(':', ' ');
    return [
      ...Object.values(args).flatMap(({ name, description }) => (takesNode(`${name} ${description}`) ? command : [])),
      ...Object.values(flags).flatMap(({ name, helpValue }) => (takesNode(helpValue) ? `${command} .*--${name}` : [])),
    ];
  });
  // The argument of `cluster add` is a new name.
  expect(uses.filter((use) => !ROWS.some(([line]) => new RegExp(`^${use} .*leader`).test(line)))).toEqual([
    'cluster add',
  ]);
});

it.for(ROWS)('raft %s', async ([line, output, restore]) => {
  await cluster.leader();
  const { stdout, stderr } = await run(line.replace('URL', (await cluster.node('node1')).url));
  if (restore !== undefined) await cluster.do(restore);
  expect(stdout + stderr).toMatch(output);
});

it('status with an argument says that it checked only files, and how to get the live status', async () => {
  await cluster.kill('node1');
  const { host } = new URL((await cluster.node('node1')).url);
  const verified = await run('log verify node1');
  const stderr = expect.stringMatching(/only files\. node1 is stopped\.\n.*\n {2}raft status --dir .*raft-data'?\n$/);

  expect(await cluster.run('status', host)).toEqual({ ...verified, stderr });
  expect(await run('status raft-data')).toEqual({ ...verified, stderr });
  expect(await raft(['status', host])).toMatchObject({
    code: 66,
    stderr: expect.stringContaining(`raft status --server ${host}\n`),
  });
});
