// A StatefulSet under writes, and the checks that the programs in this folder share.

import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { createClient } from '../../../src/client/client.ts';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { eventually } from '../eventually.ts';
import { StatefulSet } from './stateful-set.ts';

const PROBE_PAUSE_MS = 100;
const WRITE_PAUSE_MS = 20;

export const set = new StatefulSet(process.argv[2] ?? '');
const { RAFT_SERVER = '', RAFT_TLS = '' } = set.getEnv(0);
const servers = RAFT_SERVER.split(',');
const credentials = new Credentials([RAFT_TLS]);
export const client = createClient({ servers, credentials });
const acknowledged: string[] = [];
let clusterId: string | undefined;

export const getDataDir = (ordinal: number) => set.getEnv(ordinal).RAFT_NODE_DATA_DIR ?? '';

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

export function waitUntil(what: string, check: () => Promise<boolean> | boolean): Promise<true> {
  return eventually(what, async () => {
    await delay(PROBE_PAUSE_MS);
    return (await check()) || undefined;
  });
}

export function waitForLog(ordinal: number, pattern: RegExp): Promise<true> {
  return waitUntil(`pod ${ordinal} logs ${pattern}`, () => pattern.test(set.getPod(ordinal).log));
}

export async function expectWaiting(ordinal: number, reason: RegExp): Promise<void> {
  await waitUntil(`pod ${ordinal} is not ready: ${reason}`, async () => {
    const { status, body } = await set.probe(ordinal, 'readinessProbe');
    return status === 503 && reason.test(body);
  });
  await waitForLog(ordinal, reason);
  assert.equal((await set.probe(ordinal, 'livenessProbe')).status, 200);
  assert.equal(set.getPod(ordinal).restarts, 0);
}

export async function waitForWrite(): Promise<void> {
  const count = acknowledged.length;
  await waitUntil('a write is acknowledged', () => acknowledged.length > count);
}

/** Waits until all pods are ready voters of the first cluster, which has no other members and takes writes. */
export async function expectHealthy(): Promise<void> {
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

export async function createPods(...ordinals: readonly number[]): Promise<void> {
  for (const ordinal of ordinals) await set.create(ordinal);
  set.publishNames();
}

export async function deletePods(...ordinals: readonly number[]): Promise<void> {
  await Promise.all(ordinals.map((ordinal) => set.delete(ordinal)));
  set.publishNames();
}

export async function removeMembers(...ids: readonly string[]): Promise<void> {
  const { code, output } = await set.exec('config', 'remove', ...ids);
  assert.equal(code, 0, output);
}

/** Checks the cluster after each step, and prints the step's name. Then exits, which ends the pods. */
export async function runSteps(
  steps: Readonly<Record<string, () => Promise<void>>>,
  finish?: () => Promise<void>,
): Promise<never> {
  try {
    void writeForever();
    for (const [name, step] of Object.entries(steps)) {
      await step();
      await expectHealthy();
      await expectNoWriteLost();
      process.stdout.write(`${name}\n`);
    }
    await finish?.();
    process.exit(0);
  } catch (error) {
    for (const { name, log } of set.pods.values()) process.stderr.write(`${name}:\n${log}`);
    throw error;
  }
}
