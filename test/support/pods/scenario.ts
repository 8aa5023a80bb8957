// The life of a StatefulSet under writes. kubernetes.test.ts runs this program in namespaces of its own. It prints
// the name of each step that has passed.

import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  createPods,
  deletePods,
  expectHealthy,
  expectWaiting,
  getDataDir,
  removeMembers,
  runSteps,
  set,
  waitForLog,
  waitForWrite,
} from './cluster.ts';

const STEPS: Readonly<Record<string, () => Promise<void>>> = {
  'first start': async () => {
    assert.equal(set.replicas, 3);
    await createPods(0, 1);
    await set.create(2);
    for (const ordinal of [0, 1])
      await expectWaiting(ordinal, /all initial members: node 3 at https:..raft-2\S+ does not answer/);
    await expectWaiting(2, /all initial members: node 1 bootstraps first/);
    set.publishNames();
  },
  'up to five': () => createPods(3, 4),
  'down to three': async () => {
    // Pod 3 is removed while it runs, and pod 4 after it has stopped.
    await deletePods(4);
    await removeMembers('4', '5');
    await expectWaiting(3, /it was removed from the cluster/);
    await deletePods(3);
  },
  'up again onto the old volumes': async () => {
    await createPods(3, 4);
    for (const ordinal of [3, 4]) await expectWaiting(ordinal, /it was removed from the cluster/);
    for (const ordinal of [3, 4]) await set.loseVolume(ordinal);
    await createPods(3, 4);
    await expectHealthy();
    await removeMembers('4', '5');
    await deletePods(3, 4);
  },
  'rolling restart': async () => {
    for (const ordinal of [2, 1, 0]) {
      await deletePods(ordinal);
      await createPods(ordinal);
      await expectHealthy();
    }
  },
  'all addresses changed': async () => {
    // Each pod gets the address of the next one, so the stale names lead to the wrong nodes.
    const hosts = [1, 2, 0].map((ordinal) => set.getPod(ordinal).host);
    for (const ordinal of [0, 1, 2]) await set.delete(ordinal, 'SIGKILL');
    for (const [ordinal, host] of hosts.entries()) await set.create(ordinal, { host });
    for (const ordinal of [0, 1, 2]) await waitForLog(ordinal, /the node at \S+ is \d, not \d/);
    set.publishNames();
  },
  'one volume lost': async () => {
    await set.loseVolume(1);
    await createPods(1);
    await waitForLog(1, /joining as a new member/);
  },
  'one volume damaged': async () => {
    await deletePods(2);
    const log = join(getDataDir(2), 'log');
    for (const name of readdirSync(log)) writeFileSync(join(log, name), 'not a log segment');
    await createPods(2);
    await waitForLog(2, /copy the data from the other nodes again.*the old data is in/s);
  },
  'pod 0 empty and cut off': async () => {
    await set.loseVolume(0);
    await set.create(0, { isCutOff: true });
    set.publishNames();
    await waitForLog(0, /needs a leader or all initial members/);
    await waitForWrite();
    assert(!existsSync(join(getDataDir(0), 'node.json')));
    set.reconnect(0);
    await waitForLog(0, /joining as a new member/);
  },
};

async function loseTwoVolumes(): Promise<void> {
  for (const ordinal of [0, 1]) await set.loseVolume(ordinal);
  await createPods(0, 1);
  for (const ordinal of [0, 1]) {
    await expectWaiting(ordinal, /it has no data, and its cluster has no leader/);
    await waitForLog(ordinal, /its cluster has no leader.*Check that its disk is mounted/);
    assert(!existsSync(join(getDataDir(ordinal), 'node.json')));
  }
  assert.match((await set.exec('status')).output, /its cluster has no leader/);
  process.stdout.write('two volumes lost\n');
}

await runSteps(STEPS, loseTwoVolumes);
