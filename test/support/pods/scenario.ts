// The life of a StatefulSet under writes. kubernetes.test.ts runs this program in namespaces of its own. It prints
// the name of each step that has passed.

import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createClient } from '../../../src/client/client.ts';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { eventually } from '../eventually.ts';
import { StatefulSet } from './stateful-set.ts';

const PROBE_PAUSE_MS = 100;
const WRITE_PAUSE_MS = 20;

const set = new StatefulSet(process.argv[2] ?? '');
const { RAFT_SERVER = '', RAFT_TLS = '' } = set.getEnv(0);
const servers = RAFT_SERVER.split(',');
const credentials = new Credentials([RAFT_TLS]);
const client = createClient({ servers, credentials });
const acknowledged: string[] = [];
let clusterId: string | undefined;

const getDataDir = (ordinal: number) => set.getEnv(ordinal).RAFT_NODE_DATA_DIR ?? '';

async function writeForever(): Promise<never> {
  for (let count = 0; ; count++) {
    const key = `key-${count}`;
    await client.put(key, key, { timeoutMs: 1_000 }).then(
      () => acknowledged.push(key),
      () => {},
    );
    await delay(WRITE_PAUSE_MS);
  }
}

function waitUntil(what: string, check: () => Promise<boolean> | boolean): Promise<true> {
  return eventually(what, async () => {
    await delay(PROBE_PAUSE_MS);
    return (await check()) || undefined;
  });
}

function waitForLog(ordinal: number, pattern: RegExp): Promise<true> {
  return waitUntil(`pod ${ordinal} logs ${pattern}`, () => pattern.test(set.getPod(ordinal).log));
}

async function expectWaiting(ordinal: number, reason: RegExp): Promise<void> {
  await waitUntil(`pod ${ordinal} is not ready: ${reason}`, async () => {
    const { status, body } = await set.probe(ordinal, 'readinessProbe');
    return status === 503 && reason.test(body);
  });
  await waitForLog(ordinal, reason);
  assert.equal((await set.probe(ordinal, 'livenessProbe')).status, 200);
  assert.equal(set.getPod(ordinal).restarts, 0);
}

async function waitForWrite(): Promise<void> {
  const count = acknowledged.length;
  await waitUntil('a write is acknowledged', () => acknowledged.length > count);
}

/** Waits until all pods are ready voters of the first cluster, which has no other members and takes writes. */
async function expectHealthy(): Promise<void> {
  const ordinals = [...set.pods.keys()];
  for (const ordinal of ordinals)
    await waitUntil(`pod ${ordinal} is ready`, async () => (await set.probe(ordinal, 'readinessProbe')).status === 200);
  const urls = ordinals.map((ordinal) => `https://10.0.0.${set.getPod(ordinal).host}:7600`);
  await waitUntil('all pods are voters', async () =>
    (await fetchNodeStatuses(urls, { credentials })).every((status) => {
      clusterId ??= status?.clusterId;
      if (status === undefined || status.clusterId !== clusterId || status.isOutdated) return false;
      const { members, configuration } = status;
      const areAllVoters = members.every(({ part }) => part === 'voter');
      return configuration.phase === 'stable' && members.length === ordinals.length && areAllVoters;
    }),
  );
  await waitForWrite();
}

async function expectNoWriteLost(): Promise<void> {
  const keys = [...acknowledged];
  const items = await eventually('the keys are listed', () => client.list());
  assert.deepEqual(
    keys.filter((key) => items.get(key) !== key),
    [],
  );
}

async function createPods(...ordinals: readonly number[]): Promise<void> {
  for (const ordinal of ordinals) await set.create(ordinal);
  set.publishNames();
}

async function deletePods(...ordinals: readonly number[]): Promise<void> {
  await Promise.all(ordinals.map((ordinal) => set.delete(ordinal)));
  set.publishNames();
}

async function removeMembers(...ids: readonly string[]): Promise<void> {
  const { code, output } = await set.exec('config', 'remove', ...ids);
  assert.equal(code, 0, output);
}

const STEPS: Readonly<Record<string, () => Promise<void>>> = {
  'first start': async () => {
    assert.equal(set.replicas, 3);
    await createPods(0, 1);
    await set.create(2);
    for (const ordinal of [0, 1, 2])
      await expectWaiting(ordinal, /all initial members: https:..raft-2\S+ does not answer/);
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
    for (const ordinal of [3, 4]) await waitForLog(ordinal, /the old data is in .*before-rejoin-1/);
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
    await expectWaiting(ordinal, /it has no data, and its cluster has no leader.*raft recover plan/);
    assert(!existsSync(join(getDataDir(ordinal), 'node.json')));
  }
  assert.match((await set.exec('status')).output, /its cluster has no leader/);
}

try {
  void writeForever();
  for (const [name, step] of Object.entries(STEPS)) {
    await step();
    await expectHealthy();
    await expectNoWriteLost();
    process.stdout.write(`${name}\n`);
  }
  await loseTwoVolumes();
  process.stdout.write('two volumes lost\n');
  process.exit(0);
} catch (error) {
  for (const { name, log } of set.pods.values()) process.stderr.write(`${name}:\n${log}`);
  throw error;
}
