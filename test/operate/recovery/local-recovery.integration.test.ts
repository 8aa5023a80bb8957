import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { keepGivenUp, listRecoverySteps, loadRecoveryPlan, resumeRecovery } from '../../../src/cli/backup/recovery.ts';
import { renderOutput } from '../../../src/cli/io/output.ts';
import { requireClusterFiles } from '../../../src/operate/local/cluster-file.ts';
import { type Cluster, encodeClusterFile, getNodePaths } from '../../../src/operate/local/cluster-format.ts';
import { readRemovedNodeIds } from '../../../src/operate/local/current-members.ts';
import { describeDataLoss } from '../../../src/operate/recovery/data-loss.ts';
import { buildExamination } from '../../../src/operate/recovery/examination.ts';
import { readSurvivor } from '../../../src/operate/recovery/read-survivor.ts';
import { recoverCluster } from '../../../src/operate/recovery/recover-cluster.ts';
import { recoverNode } from '../../../src/operate/recovery/recover-node.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { type Configuration, createConfiguration } from '../../../src/raft/model/configuration.ts';
import { OUTDATED_FILE } from '../../../src/raft/storage/layout.ts';
import { renderRecoveryPlan } from '../../support/piped.ts';
import { createLog } from '../../support/survivor-log.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

type Log = readonly [terms: Parameters<typeof createLog>[2], committed: number];

/** Creates a stopped local cluster of five. Nodes without a log have lost their directory. */
async function createLocalCluster(...logs: readonly Log[]): Promise<Cluster> {
  const dir = temporaryDirectory();
  for (const [i, log] of logs.entries()) await createLog(dir, String(i + 1), ...log);
  const initialPeers = ['1', '2', '3', '4', '5'].map((id) => ({ id, url: `http://127.0.0.1:${id}` }));
  const nodes = initialPeers.map(({ id, url }) => {
    return { id, url, name: `node${id}`, ...getNodePaths(dir, id), established: true, joins: null };
  });
  const cluster = { dir, clusterId: 'cluster', machine: 'kv', initialPeers, nodes, removed: [] };
  await writeFile(join(dir, 'cluster.json'), encodeClusterFile(cluster));
  return await requireClusterFiles(dir);
}

const OLD: Log = [[1, 1], 2];
const NEW: Log = [[1, 1, [1, 'write'], 1], 4];

describe('the removed nodes of a stopped cluster', () => {
  const withVoters = (...ids: readonly string[]) =>
    createConfiguration({ voters: ids.map((id) => ({ id: nodeId(id), url: `http://${id}`, incarnation: null })) });
  const three = withVoters('1', '2', '3');
  const SHRUNK: Log = [[1, 1, [1, three]], 2];
  const GROWN: Log = [[1, 1, [1, three], [1, withVoters('1', '2', '3', '4')]], 3];

  it.for<readonly [string, readonly Log[], readonly string[]]>([
    ['a majority has the removal', [SHRUNK, SHRUNK, OLD, OLD, OLD], ['4', '5']],
    ['the removal may be uncommitted', [SHRUNK, OLD, OLD, OLD, OLD], []],
    ['the other logs are gone', [SHRUNK], []],
    ['one is being added again', [GROWN, SHRUNK, SHRUNK, OLD, OLD], ['5']],
  ])('are read from the logs if %s', async ([, logs, ids]) => {
    const cluster = await createLocalCluster(...logs);
    // Without a change in any node's output, no log is read.
    expect(await readRemovedNodeIds(cluster)).toEqual([]);
    await writeFile(cluster.nodes[0]?.outputPath ?? '', 'info using the configuration at index 3: voters 1, 2, 3\n');
    expect(await readRemovedNodeIds(cluster)).toEqual(ids);
  });
});

describe('a node that is not named', () => {
  const findLoss = async (dir: string, name = 'node1') => describeDataLoss((await loadRecoveryPlan([name], dir)).plan);

  it.for<readonly [string, Log, string]>([
    ['committed entries', NEW, 'committed: 3 to 4, on node2'],
    ['entries whose commit it has not recorded', [[1, 1, [1, 'write']], 2], 'The log of node2 has entries'],
    ['other committed entries', [[1, 2], 2], 'contradict'],
  ])('makes the recovery a loss if it has %s', async ([, log, loss]) => {
    const { dir } = await createLocalCluster(OLD, log);
    for (const name of ['node1', join(dir, '1')]) expect(await findLoss(dir, name)).toContain(loss);
  });

  it.for(['state', 'node.json', 'log/00000000000000000001.log'])('counts despite damage to %s', async (file) => {
    const { dir } = await createLocalCluster(OLD, NEW);
    const path = join(dir, '2', file);
    await writeFile(path, (await readFile(path)).fill(0xff, 30, 32));
    expect(await findLoss(dir)).toContain('node2');
  });

  it('is no obstacle if it is behind, has an overwritten tail, or completes a majority', async () => {
    const { dir } = await createLocalCluster([[1, 1, 2], 2], [[1, 1, 2], 3], OLD, [[1, 1, 1, 1], 2]);
    const { plan } = await loadRecoveryPlan(['node1'], dir);
    expect(plan).toMatchObject({ isMajority: false, repairable: [], safeThrough: 3n });
    expect(describeDataLoss(plan)).toBeUndefined();
  });

  it.for([2, 3])('is no obstacle if it has only seen another election (committed: %i)', async (committed) => {
    const { dir } = await createLocalCluster(OLD, [[1, 1, 2], committed]);
    expect(await findLoss(dir)).toBeUndefined();
  });

  it.for([OLD, NEW])('that was recovered counts with the log that it had (%#)', async (log) => {
    const { dir } = await createLocalCluster(OLD, log);
    await recoverNode(await readSurvivor('node2', join(dir, '2')), 'other', '2');
    expect(await findLoss(dir)).toEqual(log === OLD ? undefined : expect.stringContaining('another cluster'));
  });

  it('disproves that a rolled-back majority loses nothing, but does not become the survivor', async () => {
    const { dir } = await createLocalCluster(OLD, OLD, OLD, NEW);
    await rm(join(dir, '4/state'));
    const { plan } = await loadRecoveryPlan(['node1', 'node2', 'node3'], dir);
    expect([plan.isMajority, plan.survivors[0].name]).toEqual([false, 'node1']);
  });
});

it.for<readonly [string, readonly Log[], readonly string[], string]>([
  ['a majority that keeps every write', [OLD, OLD, NEW, NEW, NEW], [], 'safe start'],
  ['a majority that was rolled back', [OLD, OLD, OLD, NEW, NEW], [], 'safe stop, decision recover'],
  ['a majority with conflicting logs', [NEW, NEW, NEW, NEW, [[1, 2], 2]], [], 'decision recover'],
  ['a node that is behind', [OLD, OLD, NEW, NEW, NEW], ['node1'], 'none examine, safe stop, decision recover'],
])('plans for %s', async ([, logs, names, expected]) => {
  const loaded = await loadRecoveryPlan(names, (await createLocalCluster(...logs)).dir);
  const steps = listRecoverySteps(loaded, await buildExamination(loaded.plan, loaded.cluster), names);
  expect(steps.map(({ risk, action }) => `${risk} ${action}`).join(', ')).toBe(expected);
});

async function readPlan(dir: string, names: readonly string[]) {
  const loaded = await loadRecoveryPlan(names, dir);
  const examination = await buildExamination(loaded.plan, loaded.cluster);
  const steps = listRecoverySteps(loaded, examination, names);
  return { ...loaded, steps, text: renderRecoveryPlan(loaded, examination, steps) };
}

it.for<readonly [string, readonly Log[], readonly string[], string]>([
  ['rolled back', [OLD, OLD, OLD, NEW, NEW], [], 'raft recover apply --force'],
  ['committed: 3 to 4', [OLD, NEW], ['node1'], 'raft recover apply node1 --force'],
  ['contradict', [NEW, [[1, 2], 2]], [], 'raft recover apply'],
  ['contradict', [NEW, [[1, 2], 2], OLD], ['node1', 'node2'], 'raft recover apply node1 node2'],
])('puts the objection "%s" before the recovery (%#)', async ([reason, logs, names, command]) => {
  const { objection, steps, text } = await readPlan((await createLocalCluster(...logs)).dir, names);
  expect(objection?.reason).toContain(reason);
  expect(steps.at(-1)).toMatchObject({ command, suggestions: [expect.stringContaining(reason), command] });
  for (const { action, isFallback, suggestions } of steps)
    if (action === 'stop' && isFallback) expect(suggestions[0]).toContain(reason);
  expect(text.split('Next:')[1]?.match(/Only if|--force/g)).toEqual(['Only if', '--force']);
});

it('objects to copies of a majority that were taken at different times', async () => {
  const { nodes } = await createLocalCluster(OLD, OLD, OLD, NEW, NEW);
  const { objection } = await readPlan(
    temporaryDirectory(),
    nodes.map(({ dataDir }) => dataDir),
  );
  expect(objection?.reason).toContain('different times');
});

it('says that an intact cluster only needs a start, also if one node is named', async () => {
  const { text, objection } = await readPlan((await createLocalCluster(NEW, NEW, NEW, NEW, NEW)).dir, ['node1']);
  expect(text).toContain('raft cluster start');
  expect(text).not.toContain('are lost');
  expect(objection).toBeUndefined();
});

it.for([
  { names: [], givenUp: '2', needsForce: false },
  { names: ['node2'], givenUp: '1', needsForce: true },
])('recovers either side of a conflict, and says where the other went (%#)', async ({ names, givenUp, needsForce }) => {
  const cluster = await createLocalCluster(NEW, [[1, [2, 'write']], 2]);
  await writeFile(join(cluster.dir, '2', OUTDATED_FILE), 'marked');
  const loaded = await readPlan(cluster.dir, names);
  expect(loaded.objection !== undefined).toBe(needsForce);
  expect(loaded.steps.map(({ action }) => action)).not.toContain('examine');
  await recoverCluster(cluster, loaded.plan);
  const kept = expect.stringContaining(join(cluster.dir, givenUp, 'before-rejoin-1'));
  expect(renderOutput(await keepGivenUp(loaded)).split('\n')).toEqual([kept, kept]);
});

it('names the place of a typo in a cluster.json that cannot be rebuilt', async () => {
  const { dir } = await createLocalCluster(OLD);
  await writeFile(join(dir, 'cluster.json'), '{\n"format": 1,}');
  await expect(loadRecoveryPlan([], dir)).rejects.toThrow(/line 2, column/);
});

describe('after a recovery', () => {
  /** Each digit is a node's ID. */
  function configure(voters: string, learners = '', oldVoters?: string): Configuration {
    const list = (ids: string) => [...ids].map((id) => ({ id: nodeId(id), url: `http://${id}`, incarnation: null }));
    return createConfiguration({
      voters: list(voters),
      learners: list(learners),
      oldVoters: oldVoters ? list(oldVoters) : null,
    });
  }

  async function recover(dir: string): Promise<void> {
    await recoverCluster(await requireClusterFiles(dir), (await loadRecoveryPlan(['node1'], dir)).plan);
  }

  async function readRoles(dir: string): Promise<string> {
    const { nodes } = await requireClusterFiles(dir);
    return nodes.map(({ id, joins }) => (joins === 'learner' ? `(${id})` : id)).join(' ');
  }

  const changeTo = (configuration: Configuration, committed = 3): Log => [[1, 1, [1, configuration]], committed];

  it.for<readonly [string, readonly Log[], string]>([
    ['the initial members vote', [OLD], '1 2 3 4 5'],
    ['learners and removed nodes do not vote', [changeTo(configure('12', '4'))], '1 2 (4)'],
    ['a newer log than that of the survivor decides', [OLD, changeTo(configure('23', '14'))], '1 2 3 (4)'],
    ['both halves of a joint configuration vote', [changeTo(configure('12', '4', '13'))], '1 2 3 (4)'],
    ['an overwritten change does not count', [[[1, 1, 2], 3], changeTo(configure('12'), 2)], '1 2 3 4 5'],
  ])('%s, also if it is repeated before they have joined', async ([, logs, roles]) => {
    const { dir } = await createLocalCluster(...logs);
    for (const _ of ['first', 'second']) {
      await recover(dir);
      expect(await readRoles(dir)).toBe(roles);
    }
  });

  it('a removed node is not the survivor if a member has the same log', async () => {
    const { dir } = await createLocalCluster(changeTo(configure('234')), changeTo(configure('234')));
    expect((await loadRecoveryPlan([], dir)).plan.survivors[0].name).toBe('node2');
  });

  it('that was interrupted, the roles hold although the log that showed them is gone', async () => {
    const { dir } = await createLocalCluster(OLD, changeTo(configure('12', '4')), OLD);
    const obstacle = join(dir, '3/prepared.json.new');
    await mkdir(join(obstacle, 'in-the-way'), { recursive: true });
    await expect(recover(dir)).rejects.toThrow();
    await rm(obstacle, { recursive: true });
    expect(await resumeRecovery([], dir)).toBeDefined();
    expect(await readdir(join(dir, '3'))).not.toContain('node.json');
    expect(await readRoles(dir)).toBe('1 2 (4)');
  });
});
