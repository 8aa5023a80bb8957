import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster, shareCluster, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient, raft } from './runner.ts';

const getRemote = shareCluster((atEnd) => RealCluster.start(1, undefined, { atEnd }));
let local: TestCluster;
let remoteUrl: string;

function run(line: string, { cwd = dirname(local.dir), server = remoteUrl } = {}) {
  return raft(patient(line.split(' ')), { cwd, env: { RAFT_SERVER: server } });
}

beforeAll(async () => {
  remoteUrl = (await getRemote().leader()).url;
  local = await TestCluster.create('raft-data');
  const up = await run(`cluster up -n 1 --base-port ${local.basePort} --detach`);
  expect(up.stdout + up.stderr).toContain(`--dir ${local.dir}`);
  await Promise.all([local.do('kv put where local'), getRemote().client.put('where', 'remote')]);
});

afterAll(() => local[Symbol.asyncDispose]());

it.for([
  'kv put where x',
  'kv delete --prefix w',
  'command delete where',
  'config remove 1',
  'lock job -- true',
  'log state',
  'log blame where',
  'log diff',
])('%s does not guess between RAFT_SERVER and a running local cluster', async (line) => {
  const { code, stderr } = await run(line.replace('lock job', 'lock job --timeout 60'));

  expect([code, stderr]).toEqual([2, expect.stringMatching(`--server ${remoteUrl}\n.*--dir raft-data`)]);
  expect(await getRemote().client.get('where')).toBe('remote');
});

it.for([
  ['kv get where', 'remote'],
  ['log state --value where --dir raft-data', 'local'],
  ['log state --value where node1', 'local'],
  ['log state --value where raft-data', 'local'],
  ['log state --value where --server REMOTE', 'remote'],
] as const)('%s reads the %s cluster', async ([line, value]) => {
  expect((await run(line.replace('REMOTE', remoteUrl))).stdout.trim()).toBe(value);
});

it('log commands read RAFT_SERVER where there is no local cluster', async () => {
  const cwd = temporaryDirectory();

  expect((await run('log state --value where', { cwd })).stdout.trim()).toBe('remote');
  expect((await run('log blame where', { cwd })).stdout).toContain('remote');
  for (const options of [{ cwd }, {}])
    expect(await run('log verify', options)).toMatchObject({ code: 2, stderr: expect.stringContaining("node's host") });
  expect(await run('log dump ./missing', { cwd })).toMatchObject({ code: 66 });
});

it('there is nothing to guess if RAFT_SERVER names the local cluster', async () => {
  const server = (await local.node('node1')).url.replace('127.0.0.1', 'localhost');

  expect(await run('kv put same 1', { server })).toMatchObject({ code: 0 });
  expect(await run('log verify', { server })).toMatchObject({ code: 0 });
});

it('the command of raft lock writes to the cluster that has the lock', async () => {
  const put = `${process.execPath} ${THIS_PROGRAM} kv put from-job 1 --timeout 60`;

  expect(await run(`lock job --server ${remoteUrl} -- ${put}`)).toMatchObject({ code: 0 });
  expect(await getRemote().client.get('from-job')).toBe('1');
});

it('a printed command names its cluster', async () => {
  expect((await run('config remove nobody --dry-run')).stderr).toContain(`raft config get --server ${remoteUrl}`);
});

it('a stopped local cluster leaves the choice to RAFT_SERVER', async () => {
  const server = (await local.node('node1')).url;
  await local.do('cluster down');

  expect(await run('log state --value where', { server })).toMatchObject({ code: 69 });
  expect(await run('kv put later 1')).toMatchObject({ code: 0 });
  expect((await run('log state --value where')).stdout.trim()).toBe('remote');
});
