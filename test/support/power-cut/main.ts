// Runs one scenario, captures the disk at a sample of its calls and at its end, and then checks each image.
// Takes a `Plan` as its argument, and prints an array of `Outcome`, both as JSON.

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextUint32 } from '../../../src/lib/prng.ts';
import { Host, type HostOptions } from './host.ts';
import { type Check, type Run, SCENARIOS, type Scenario } from './scenarios.ts';
import { Workload, type Writes } from './workload.ts';

export interface Plan extends HostOptions {
  readonly scenario: string;
  readonly emptyImage: string;
  readonly seed: string;
  readonly sampleSize: number;
  /** Whether another program syncs before each sampled cut. That shows wrong orders, but can hide a missing sync. */
  readonly isDiskShared: boolean;
}

export interface Outcome {
  readonly after: string;
  readonly check: string;
  readonly error: string | undefined;
}

interface Cut {
  readonly after: string;
  readonly writes: Writes;
  readonly image: string;
  readonly checks: readonly Check[];
}

async function collectCuts(host: Host, scenario: Scenario, plan: Plan): Promise<readonly Cut[]> {
  const workload = new Workload();
  const capture = (after: string, checks: readonly Check[]): Cut => ({
    after,
    checks,
    writes: new Map(workload.acknowledged),
    image: host.captureImage(),
  });
  const fixed: Cut[] = [];
  const sampled: (Cut & { readonly rank: number })[] = [];
  const prng = createPrng(plan.seed);
  const countByKind = new Map<string, number>();

  // Keeps the calls with the lowest random ranks. A repeated call ranks higher, so that it cannot crowd out rare ones.
  const sample = (call: string) => {
    if (!scenario.calls?.test(call)) return;
    const kind = call.replaceAll(/[0-9a-f-]{8,}/g, '');
    const count = (countByKind.get(kind) ?? 0) + 1;
    countByKind.set(kind, count);
    const rank = nextUint32(prng) * count;
    if (sampled.filter((cut) => cut.rank < rank).length >= plan.sampleSize) return;
    if (plan.isDiskShared) host.syncOtherFile();
    sampled.push({ ...capture(`${call} (${count})`, scenario.ifInterrupted ?? scenario.checks), rank });
    for (const { image } of sampled.sort((a, b) => a.rank - b.rank).splice(plan.sampleSize)) rmSync(image);
  };

  const run: Run = { host, workload, cut: (after, checks) => void fixed.push(capture(after, checks)) };
  await host.boot(plan.emptyImage);
  await scenario.prepare?.(run);
  host.runShell('sync --file-system .');
  await host.watchCalls(sample, () => scenario.act(run));
  run.cut('the end', scenario.checks);
  assert(scenario.calls === undefined || countByKind.size > 0, `No call matched ${scenario.calls}`);
  return [...sampled, ...fixed];
}

// The pipe closes if the test's process dies, which must end the namespaces too.
process.stdin.resume().on('close', () => process.exit(1));

const plan: Plan = JSON.parse(requirePresent(process.argv[2], 'a plan'));
const host = new Host(plan);
const cuts = await collectCuts(host, requirePresent(SCENARIOS[plan.scenario], 'a scenario'), plan);
const outcomes: Outcome[] = [];
for (const { after, image, writes, checks } of cuts) {
  for (const check of checks) {
    await host.boot(image);
    outcomes.push({ after, check: check.name, error: await check(host, writes).then(() => undefined, String) });
  }
  rmSync(image);
}
process.stdout.write(JSON.stringify(outcomes), () => process.exit(0));
