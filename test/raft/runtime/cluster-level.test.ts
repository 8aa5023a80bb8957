import { expect, it } from 'vitest';
import { NO_UPGRADES } from '../../../src/raft/machine-service.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import type { Hello } from '../../../src/raft/ports.ts';
import { ClusterLevel } from '../../../src/raft/runtime/cluster-level.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { unused } from '../../support/unused-store.ts';

/** A follower of three that starts at time 0, and hears from node 2 every second. */
function startFollower(level: number) {
  const clock = new SimClock();
  const applier = { level, lastApplied: logIndex(1), waitUntilApplied: async () => {} };
  const clusterLevel = new ClusterLevel({
    core: restoredCore({ size: 3, entries: 1 }),
    driver: { propose: unused },
    pending: { trackCommand: unused },
    applier,
    machine: { inner: { neededLevel: unused } },
    getUpgrades: () => NO_UPGRADES,
    clock,
    name: 'node1',
    readIndex: async () => logIndex(1),
  });
  const sendHello = (id: string, levelMax = 5) =>
    clusterLevel.onHello({ id: nodeId(id), levelMax, name: `node${id}` } as Hello);
  for (let second = 0; second < 10; second++) clock.after(second * 1_000, () => sendHello('2'));
  const requireLevelAt = async (atMs: number) => {
    const outcome = clock
      .sleep(atMs)
      .then(() => clusterLevel.requireLevel(5, {}))
      .then(
        () => `done at ${clock.nowMs()} ms`,
        ({ code }) => `${code} at ${clock.nowMs()} ms`,
      );
    await clock.run(10_000);
    return await outcome;
  };
  return { clock, applier, sendHello, requireLevelAt };
}

it("a new cluster's first command waits for a member that has not been heard yet", async () => {
  const { clock, applier, sendHello, requireLevelAt } = startFollower(0);
  clock.after(700, () => sendHello('3'));
  clock.after(900, () => Object.assign(applier, { level: 5 }));

  expect(await requireLevelAt(100)).toBe('done at 900 ms');
});

it('a command is refused as soon as an older member is heard', async () => {
  const { clock, sendHello, requireLevelAt } = startFollower(0);
  clock.after(190, () => sendHello('3', 4));

  expect(await requireLevelAt(100)).toBe('unsupported at 200 ms');
});

it.each([
  [0, 100, 1_100],
  [0, 2_500, 3_000],
  [0, 5_000, 5_000],
  [4, 100, 100],
])('with a member down at level %d, a command at %d ms is refused at %d ms', async (level, atMs, refusedAtMs) => {
  expect(await startFollower(level).requireLevelAt(atMs)).toBe(`unsupported at ${refusedAtMs} ms`);
});
