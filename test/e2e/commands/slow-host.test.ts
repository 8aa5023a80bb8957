import { it } from 'vitest';
import { TestCluster } from './cluster-runner.ts';
import { type RunOptions, startRaft } from './runner.ts';

const UP = ['cluster', 'up', '--detach'];

function withSyncsOf(ms: number): RunOptions {
  const preload = new URL('../../support/slow-disk.mjs', import.meta.url);
  return { env: { SLOW_SYNC_MS: String(ms), NODE_OPTIONS: `--import=${preload}` } };
}

it.concurrent('with slow syncs, a cluster says what it waits for, and survives its leader', async ({ expect }) => {
  await using cluster = await TestCluster.create();

  const up = startRaft([...UP, '-n', '3', '--base-port', cluster.basePort, '--dir', cluster.dir], withSyncsOf(550));

  await up.line(/^Waiting for node.* to start\.$/);
  expect(await up.ended).toMatchObject({ code: 0 });
  await cluster.put({ before: 'yes' });
  await cluster.kill((await cluster.leader()).name);
  await cluster.put({ after: 'yes' });
  expect(await cluster.get('before')).toBe('yes');
});

it.concurrent('a start that gives up names the cause and a longer timeout', async ({ expect }) => {
  await using cluster = await TestCluster.create(undefined, withSyncsOf(8_000));

  const { code, stderr } = await cluster.run(...UP, '-n', '1', '--base-port', cluster.basePort);

  expect(code, stderr).toBe(69);
  expect(stderr).toContain('Gave up after waiting 60 s for node1 to start.');
  expect(stderr).toContain(`raft cluster up --election-timeout-ms 2500 --dir ${cluster.dir}`);
  expect(await cluster.pids()).toEqual([]);
});

it.concurrent('the election timeout is remembered, also for added nodes, until it is changed', async ({ expect }) => {
  await using cluster = await TestCluster.create();
  const fetchTimeoutMs = async ({ url }: { readonly url: string }) =>
    JSON.parse(await (await fetch(`${url}/raft/stats`)).text()).stats.electionTimeoutMs;
  const fetchTimeouts = async () => Promise.all((await cluster.read()).nodes.map(fetchTimeoutMs));

  await cluster.do(`${UP.join(' ')} -n 1 --base-port ${cluster.basePort} --election-timeout-ms 1200`);
  await cluster.do('cluster down', 'cluster up -d', 'cluster add');
  expect(await fetchTimeouts()).toEqual([1_200, 1_200]);

  expect((await cluster.run(...UP, '--election-timeout-ms', '900')).stderr).toContain('To change its settings');
  await cluster.do('cluster down', 'cluster up -d --election-timeout-ms 900');
  expect(await fetchTimeouts()).toEqual([900, 900]);
});
