import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import * as snapshotArgument from '../../../src/cli/backup/snapshot-argument.ts';
import { setUpCluster } from '../../../src/cli/cluster/set-up-cluster.ts';
import { NO_LINK_FAULTS } from '../../../src/lib/link-faults.ts';
import { createCluster, requireCluster } from '../../../src/operate/local/cluster-file.ts';
import { readLinkFaults, selectBlockedLinks, setLinkFaults } from '../../../src/operate/local/link-faults.ts';
import { readNetworkEvents, recordNetworkChange } from '../../../src/operate/local/network-events.ts';
import * as nodeProcess from '../../../src/operate/local/node-process.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

afterEach(() => void vi.restoreAllMocks());

function setUp(dir: string, flags: Partial<Parameters<typeof setUpCluster>[0]> = {}) {
  return setUpCluster({ dir, 'base-port': 0, at: undefined, index: undefined, ...flags }, () => {}, undefined);
}

async function createStoppedCluster(machine = 'kv') {
  return await createCluster(temporaryDirectory(), { machine, ports: await reservePorts(2) });
}

it('heals the partition of the last run', async () => {
  const cluster = await createStoppedCluster();
  await setLinkFaults(cluster, { cuts: selectBlockedLinks(cluster.nodes, () => true), delayMs: 0 });
  expect((await readLinkFaults(cluster)).cuts).toHaveLength(2);
  await recordNetworkChange(cluster, { atMs: 1, isolated: ['node1'] });

  await setUp(cluster.dir);

  expect(await readLinkFaults(cluster)).toEqual(NO_LINK_FAULTS);
  expect(await readNetworkEvents(cluster)).toEqual([]);
});

it('saves the new path of a machine file', async () => {
  const { dir } = await createStoppedCluster('queue');
  const original = fixturePath('machines/queue.js');
  const moved = join(temporaryDirectory(), 'moved.mjs');
  copyFileSync(original, moved);

  for (const machine of [original, moved]) {
    await setUp(dir, { machine });
    expect((await requireCluster(dir)).machineFile).toBe(machine);
  }
});

it('--if-needed accepts a running cluster only with the election timeout that it has', async () => {
  const { dir, nodes } = await createStoppedCluster();
  await setUp(dir, { 'election-timeout-ms': 900 });
  vi.spyOn(nodeProcess, 'listLiveNodes').mockResolvedValue(nodes);
  const repeat = (timeoutMs: number) => setUp(dir, { 'if-needed': true, 'election-timeout-ms': timeoutMs });

  expect(await repeat(900)).toMatchObject({ isRunning: true });
  await expect(repeat(800)).rejects.toThrow('does not match --election-timeout-ms 800');
});

it('--restore asks for the state at --at', async () => {
  const load = vi.spyOn(snapshotArgument, 'loadSnapshotArgument');
  const dir = temporaryDirectory();

  await expect(setUp(dir, { restore: join(dir, 'missing'), at: 7n })).rejects.toMatchObject({ code: 'no-such-file' });

  expect(load.mock.lastCall?.[1]).toMatchObject({ at: 7n });
});
