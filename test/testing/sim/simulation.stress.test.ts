import { describe, expect, it } from 'vitest';
import { planFaults } from '../../../src/testing/sim/faults/fault-plan.ts';
import { SICKNESSES } from '../../../src/testing/sim/faults/sicknesses.ts';
import { SLOW_FAULTS } from '../../../src/testing/sim/faults/slow-faults.ts';
import { generateRunConfig } from '../../../src/testing/sim/run-config.ts';
import { simulate } from '../../../src/testing/sim/simulation.ts';
import { seeds } from '../../support/scale.ts';

describe('production nodes under random faults', () => {
  for (const seed of seeds(6, 100)) {
    it(`keep their promises: raft simulate --seeds ${seed} --nodes 5 --duration 20`, async () => {
      const { violation, answered, plan } = await simulate({ seed, nodes: 5, durationMs: 20_000 });

      expect(violation).toBeUndefined();
      expect(answered).toBeGreaterThan(0);
      expect(plan.length).toBeGreaterThan(0);
    });
  }

  // Any change of timing gives a seed another run, so a cause also needs a test of its own.
  it.each<readonly [number, string]>([
    [317, 'a member has missed a rejoin'],
    [651, 'a read at the end of a joint configuration'],
    [10_002, 'a leader with a full queue hangs in a read of its log'],
    [21_292, 'the only client stays with a paused leader'],
    [22_925, 'a candidate loses its data, rejoins, and votes in the same term'],
    ...[20_632, 21_317, 21_368, 21_554, 21_853, 21_953].map(
      (seed) => [seed, 'a member has missed a change of members'] as const,
    ),
    [24_302, 'a node is taken for an older copy while it installs a snapshot'],
    [24_443, 'most of the majority runs a release that is too old'],
    [24_499, 'clients write faster than one entry per request can follow'],
    [30_964, 'the only initial member lost its disk, a fault that is now left to missed-change.stress.test.ts'],
    [31_959, 'the same'],
    [53_234, 'a learner with the newest log blocks the leader that began to promote it'],
    [63_084, 'the only voter has cut an entry that a learner has'],
    [80_452, 'a node is killed at the end of an installation, and later loses power'],
  ])('pass seed %i, which once failed: %s', async (seed) => {
    const report = await simulate({ seed, nodes: 5, durationMs: 20_000 });

    expect(report).toMatchObject({ violation: undefined, needsRecovery: false });
  });

  it.each<readonly [number, string, string]>([
    ...[1_104, 1_129, 1_300, 1_577, 2_570].map(
      (seed) => [seed, 'a node has no log yet', expect.stringMatching(/recovered|restarted/)] as const,
    ),
    [1_450, 'a snapshot was replacing a log', 'restarted'],
    [2_248, 'a learner is far behind', 'restarted'],
    [2_393, 'only the newest log has a change of members', 'restarted'],
  ])('overcome the disaster of seed %i, which once failed: %s', async (seed, _, disaster) => {
    // These seeds reach their situations without slow or sick hosts, cut batches and unnoticed elections.
    const plan = planFaults(seed, 8_000, generateRunConfig(seed, 5).hasUpgrades);
    const faults = plan
      .filter(
        ({ kind }) =>
          !(kind in { ...SLOW_FAULTS, ...SICKNESSES }) && kind !== 'cut-batch' && kind !== 'unnoticed-election',
      )
      .map(({ number }) => number);
    const report = await simulate({ seed, nodes: 5, durationMs: 8_000, hasDisaster: true, faults });

    expect(report).toMatchObject({ violation: undefined, disaster });
  });

  it.each([
    [6, 1, false],
    [15, 1, true],
    [22, 2, false],
    [31, 2, true],
  ])('upgrade a machine in seed %i, from version %i, with trials that crash: %s', async (seed, version, hasCrashes) => {
    const versions = new Set<number | undefined>();
    const report = await simulate({
      seed,
      nodes: 3,
      durationMs: 2_000,
      faults: [],
      watch: ({ cluster }) => versions.add(cluster.findLeader()?.server?.status().machineVersion),
    });

    expect(report).toMatchObject({ violation: undefined, linearizable: true, commands: undefined });
    expect([...versions]).toEqual(expect.arrayContaining([version, 3]));
    expect(report.transcript.join().includes('crashes while it tries a migration')).toBe(hasCrashes);
  });

  it('do the same again with the same seed, and something else with another one', async () => {
    const options = { seed: 7, nodes: 3, durationMs: 5_000 };
    const [first, second, other] = [
      await simulate(options),
      await simulate(options),
      await simulate({ ...options, seed: 8 }),
    ];

    expect(second.transcript).toEqual(first.transcript);
    expect(second.hash).toBe(first.hash);
    expect(other.hash).not.toBe(first.hash);
  });
});
