// Breaks real clusters, and follows the steps in the JSON of `raft status` and `raft recover plan`. It confirms the
// model in test/operate/advice, which tries far more incidents.

import { once } from 'node:events';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { Step } from '../../../src/operate/advice/steps.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { scaled } from '../../support/scale.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { raft, startInTest } from '../commands/runner.ts';

const TIMING = { env: { RAFT_NODE_ELECTION_TIMEOUT_MS: '500' } };
const STEPS_MAX = 8;

interface Incident {
  readonly cluster: TestCluster;
  /** What the cluster has acknowledged. */
  readonly values: Record<string, string>;
  path(name: string, ...rest: string[]): string;
  /** What the operator finds out and puts right, if a step asks for a check. */
  readonly remedies: (() => void)[];
}

/** The third node misses the last write. */
async function stopWithLag({ cluster, values }: Incident): Promise<void> {
  await cluster.do('cluster stop node3');
  values.late = 'acknowledged';
  await cluster.put({ late: values.late });
  await cluster.do('cluster down');
}

function flipBit(path: string, text: string): void {
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(bytes.indexOf(text)) ^ 1, bytes.indexOf(text));
  writeFileSync(path, bytes);
}

function damageLog({ path }: Incident, name: string, value: string): void {
  flipBit(path(name, 'log', requirePresent(readdirSync(path(name, 'log'))[0], 'a segment')), value);
}

/** An ordinary run takes the first three. Each has the steps that it must take, checks aside. */
const INCIDENTS: Record<string, readonly [(incident: Incident) => Promise<void>, readonly string[]]> = {
  'the two newest logs have lost their node.json': [
    async (incident) => {
      await stopWithLag(incident);
      for (const name of ['node1', 'node2']) rmSync(incident.path(name, 'node.json'));
    },
    ['examine', 'stop', 'recover', 'start'],
  ],
  'two disks were not mounted at the last start': [
    async (incident) => {
      const { cluster, path, remedies } = incident;
      await stopWithLag(incident);
      for (const name of ['node1', 'node2']) {
        renameSync(path(name), path(`${name}.disk`));
        remedies.push(() => {
          rmSync(path(name), { recursive: true, force: true });
          renameSync(path(`${name}.disk`), path(name));
        });
      }
      const { code, stderr } = await cluster.run('cluster', 'start', 'node1');
      expect([code, stderr]).toEqual([65, expect.stringContaining('Check that the disk of node1 is mounted')]);
      expect(stderr).not.toContain('node rejoin');
    },
    ['start'],
  ],
  'cluster.json is damaged, and a disk is wiped after that': [
    async ({ cluster, path }) => {
      writeFileSync(path('cluster.json'), '{');
      await cluster.do('cluster down', 'cluster start');
      expect(readFileSync(path('cluster.json.damaged'), 'utf8')).toBe('{');
      await cluster.do('cluster stop node2');
      rmSync(path('node2'), { recursive: true });
    },
    ['rejoin'],
  ],
  'cluster.json is lost while the two newest disks are not mounted': [
    async (incident) => {
      const { cluster, path, remedies } = incident;
      await stopWithLag(incident);
      rmSync(path('cluster.json'));
      for (const name of ['node1', 'node2']) {
        renameSync(path(name), join(cluster.dir, '..', name));
        remedies.push(() => renameSync(join(cluster.dir, '..', name), path(name)));
      }
      await cluster.do('cluster start node3');
    },
    ['start'],
  ],
  'two logs are damaged': [
    async (incident) => {
      await incident.cluster.do('cluster down');
      damageLog(incident, 'node2', 'first value');
      damageLog(incident, 'node3', 'second value');
    },
    ['start', 'examine', 'stop', 'repair', 'repair', 'start'],
  ],
  'two disks are wiped': [
    async ({ cluster, path }) => {
      await cluster.do('cluster down');
      for (const name of ['node2', 'node3']) rmSync(path(name), { recursive: true });
    },
    ['examine', 'stop', 'recover', 'start'],
  ],
  'two directories are swapped': [
    async ({ cluster, path, remedies }) => {
      await cluster.do('cluster down');
      const swap = () => {
        for (const [from, to] of [
          ['node2', 'aside'],
          ['node3', 'node2'],
          ['aside', 'node3'],
        ] as const)
          renameSync(path(from), path(to));
      };
      swap();
      remedies.push(swap);
    },
    ['start'],
  ],
  'one node is paused, and another is cut off': [
    ({ cluster }) => cluster.do('cluster partition node1', 'cluster pause node2'),
    ['heal', 'resume'],
  ],
  'a state file is damaged': [
    async ({ cluster, path }) => {
      await cluster.do('cluster stop node2');
      writeFileSync(path('node2', 'state'), 'damaged');
    },
    ['rejoin'],
  ],
};

it.for(Object.entries(INCIDENTS).slice(0, scaled(3, Infinity)))(
  'the steps heal a cluster if %s',
  async ([, [inflict, expected]]) => {
    await using cluster = await TestCluster.up(3, TIMING);
    const values = { a: 'first value', b: 'second value', c: 'third value' };
    await cluster.put(values);
    const incident: Incident = { cluster, values, path: (...names) => join(cluster.dir, ...names), remedies: [] };
    await inflict(incident);

    const taken: string[] = [];
    const paste = async ({ action, command }: Step): Promise<void> => {
      expect(taken.push(action), taken.join()).toBeLessThanOrEqual(STEPS_MAX);
      const [, ...args] = requirePresent(command, 'a command').split(' ');
      const { stdout } = await raft([...args, '--json'], TIMING);
      const steps: readonly Step[] = action === 'examine' ? JSON.parse(stdout).steps : [];
      for (const step of steps) if (step.action !== 'check') await paste(step);
    };
    await eventually(
      'the cluster is healthy',
      async () => {
        const { steps = [], toleratedFailures }: ClusterOverview = JSON.parse(
          (await cluster.run('status', '--json')).stdout,
        );
        const step = steps.find(
          ({ action, check }) => action !== 'check' || (check === 'directory' && incident.remedies.length > 0),
        );
        if (step?.action === 'check') for (const remedy of incident.remedies.splice(0)) remedy();
        // A busy host has problems of its own, and a second choice is not for nodes that are only slow to start.
        else if (step && step.action !== 'transfer' && !(step.action === 'examine' && step.isFallback))
          await paste(step);
        return step === undefined && toleratedFailures === 1;
      },
      240_000,
    );

    expect(taken).toEqual(expected);
    for (const [key, value] of Object.entries(values)) expect(await cluster.get(key)).toBe(value);
  },
);

it('after a recovery, the steps bring the other hosts back, and never start the old cluster', async () => {
  const cluster = await RealCluster.start(3);
  const [survivor, returning, away] = cluster.nodes;
  if (!survivor || !returning || !away) throw new Error('There are three nodes');
  for (const node of cluster.nodes) await cluster.kill(node);
  expect(await raft(['recover', 'apply', survivor.dataDir])).toMatchObject({ code: 0 });
  cluster.restart(survivor);
  await eventually('the survivor leads', async () => (await fetch(`${survivor.url}/readyz`)).ok);
  cluster.restart(returning);
  const server = cluster.nodes.map(({ url }) => url).join(',');
  const readStatus = async (): Promise<ClusterOverview> =>
    JSON.parse((await raft(['status', '--json', '--server', server])).stdout);

  const { problems, steps = [] } = await eventually('both nodes answer', async () => {
    const overview = await readStatus();
    const isSettled = overview.canWrite && overview.configuration?.phase === 'stable';
    return isSettled && overview.problems.some(({ message }) => message.includes('recovery')) && overview;
  });
  expect(problems[0]?.message).toMatch(/does not vote, because its cluster was replaced by a recovery/);
  expect(steps.map(({ action, check, place }) => [check ?? action, place])).toEqual([
    ['rejoin', 'host'],
    ['former-member', 'here'],
    ['rejoin', 'host'],
    ['add', 'host'],
  ]);
  expect(steps[3]?.command).toContain(`--id ${away.id}`);
  const rejoins = steps.filter(({ action }) => action === 'rejoin');
  expect(rejoins[1]?.risk).toBe('decision');

  await cluster.kill(returning);
  for (const [i, { dataDir }] of [returning, away].entries()) {
    const [, ...args] = requirePresent(rejoins[i]?.command, 'a command').split(' ');
    await startInTest(args.map((arg) => (arg === 'DIR' ? dataDir : arg))).line(/is now a voter/);
  }
  await eventually('three voters run', async () => (await readStatus()).toleratedFailures === 1);
});

it('leads to the port of a stopped node if a silent program has taken it', async () => {
  await using cluster = await TestCluster.up(1, TIMING);
  const readStatus = async (): Promise<ClusterOverview> => JSON.parse((await cluster.run('status', '--json')).stdout);
  const { port } = new URL(requirePresent((await readStatus()).nodes[0], 'a node').url);
  await cluster.do('cluster down');
  const squatter = createServer((socket) => socket.on('error', () => {}).resume());
  onTestFinished(() => void squatter.close());
  await once(squatter.listen(Number(port), '127.0.0.1'), 'listening');

  expect(await readStatus()).toMatchObject({ problems: [{ code: 'other-program' }], steps: [{ check: 'port' }] });
});
