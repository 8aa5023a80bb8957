// Interrupts the joins of pods at random moments, one run for each seed in the arguments. The seed chooses the pod, the
// faults and the delays; the host's timing is not repeatable. kubernetes.test.ts runs this program in namespaces.

import { cpSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createPrng, nextChance, nextInteger, type Prng, pickRandom } from '../../../src/lib/prng.ts';
import { eventually } from '../eventually.ts';
import { client, createPods, expectHealthy, getDataDir, removeMembers, runSteps, set, waitUntil } from './cluster.ts';

const ORDINALS = [0, 1, 2];

/** Each run adds this to the log, so that copying takes a while, and later runs start from snapshots. */
const BALLAST = 'x'.repeat(900_000);

const getCopy = (ordinal: number) => `${set.getVolume(ordinal)}-copy`;

/** What can happen to a pod's volume while the pod is down. */
const FAULTS = {
  empty: (ordinal: number) => rmSync(set.getVolume(ordinal), { recursive: true }),
  old: (ordinal: number) => copyDirectory(getCopy(ordinal), set.getVolume(ordinal)),
  damaged: (ordinal: number) => {
    const log = join(getDataDir(ordinal), 'log');
    for (const name of existsSync(log) ? readdirSync(log) : []) writeFileSync(join(log, name), 'not a log segment');
  },
  removed: (ordinal: number) => removeMembers(String(ordinal + 1)),
};

/** Lines that a pod or its peers log on the way through a rejoin. */
const MILESTONES = [
  /./,
  /voters changing from/,
  /joining as a new member/,
  /listens on/,
  /and learners/,
  /copying the log/,
];

function copyDirectory(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, filter: (path) => !path.endsWith('.socket') });
}

async function areAllReady(): Promise<boolean> {
  const probes = await Promise.allSettled(ORDINALS.map((ordinal) => set.probe(ordinal, 'readinessProbe')));
  return probes.every((probe) => probe.status === 'fulfilled' && probe.value.status === 200);
}

/** Stops a pod, as the disruption budget allows once all are ready. Keeps a copy of its volume for the fault `old`. */
async function evict(ordinal: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await set.delete(ordinal, signal);
  await eventually(`a write succeeds without pod ${ordinal}`, () => client.put('ballast', BALLAST).then(() => true));
  copyDirectory(set.getVolume(ordinal), getCopy(ordinal));
  await createPods(ordinal);
}

/** Returns false if the join has finished first. */
async function waitForRandomMoment(prng: Prng): Promise<boolean> {
  const [milestone, delayMs] = [pickRandom(prng, MILESTONES), nextInteger(prng, 0, 150)];
  const starts = ORDINALS.map((ordinal) => set.getPod(ordinal).log.length);
  const isReached = () => ORDINALS.some((ordinal) => milestone.test(set.getPod(ordinal).log.slice(starts[ordinal])));
  await eventually(`a pod logs ${milestone}`, async () => isReached() || (await areAllReady()) || undefined);
  if (!isReached()) return false;
  await delay(delayMs);
  return true;
}

async function runSeed(seed: number): Promise<void> {
  const prng = createPrng(seed);
  const ordinal = pickRandom(prng, ORDINALS);
  const pickFault = () => pickRandom(prng, ['empty', 'old', 'damaged'] as const);
  const replacePod = async (fault: keyof typeof FAULTS) => {
    process.stderr.write(`seed ${seed}: pod ${ordinal} is ${fault}\n`);
    await set.delete(ordinal, 'SIGKILL');
    await FAULTS[fault](ordinal);
    await createPods(ordinal);
  };
  await replacePod(nextChance(prng, 0.15) ? 'removed' : pickFault());
  for (let count = nextInteger(prng, 1, 3); count > 0 && (await waitForRandomMoment(prng)); count--) {
    process.stderr.write(`seed ${seed}: interrupted after: ${set.getPod(ordinal).log.split('\n').at(-2) ?? ''}\n`);
    await (nextChance(prng, 0.3) ? replacePod(pickFault()) : set.crash(ordinal));
    // This fails if there is no leader, or if the leader picks the pod that is down.
    if (nextChance(prng, 0.5)) await client.transferLeadership(null, { timeoutMs: 1_000 }).catch(() => {});
  }
  await waitUntil('all pods are ready', areAllReady);
  // Stopping another pod is what needs the vote of this one.
  const others = ORDINALS.filter((each) => each !== ordinal);
  await evict(pickRandom(prng, others), pickRandom(prng, ['SIGTERM', 'SIGKILL'] as const));
}

async function start(): Promise<void> {
  await createPods(...ORDINALS);
  for (const ordinal of ORDINALS) {
    await expectHealthy();
    await evict(ordinal, 'SIGTERM');
  }
}

const runs = process.argv.slice(3).map((seed) => [`seed ${seed}`, () => runSeed(Number(seed))] as const);
await runSteps({ 'first start': start, ...Object.fromEntries(runs) });
