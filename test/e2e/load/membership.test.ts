import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { ChangingCluster, type ChangingNode } from '../../support/changing-cluster.ts';
import { Counters } from '../../support/counters.ts';
import { eventually } from '../../support/eventually.ts';
import type { Failpoint } from '../../support/failpoint-node.ts';

const CLIENTS = 4;

/** The nodes of this test need more of two cores than their writers do. */
const PAUSE_MS = 5;

/** How many steps are acknowledged after each change: the cluster goes on. */
const STEPS = 30;

const FAILPOINTS: readonly Failpoint[] = [
  'learner-added',
  'joint-appended',
  'joint-committed',
  'new-appended',
  'new-committed',
];

describe('the members of a cluster that is written to', () => {
  it('change from three to five, to three wholly other ones, and one is replaced while it is down', async () => {
    const cluster = await ChangingCluster.start(3);
    const counters = await startCounters(cluster);
    const five = [...cluster.nodes, ...(await cluster.standby(2))];
    await cluster.change(five);
    await counters.more(STEPS);
    expect(await cluster.settled()).toEqual(idsOf(five));
    const three = await cluster.standby(3);
    const watch = watchOf(cluster);
    await cluster.change(three);
    await counters.more(STEPS);
    expect(await cluster.settled()).toEqual(idsOf(three));
    await haveStopped(five);
    // A watch that knew none of the new members goes on with them.
    await watch.hears('after all others came');
    const [victim, ...others] = three;
    if (victim === undefined) throw new Error('There are three');
    await cluster.kill(victim);
    const replaced = [...others, ...(await cluster.standby(1))];
    await cluster.change(replaced);
    await counters.more(STEPS);
    expect(await cluster.settled()).toEqual(idsOf(replaced));
    await expectNothingLostOrDoubled(counters);
  });

  it('survive the death of the leader of a change at each of its steps', async () => {
    const cluster = await ChangingCluster.start(3);
    const counters = await startCounters(cluster);
    let members: readonly ChangingNode[] = [...cluster.nodes];
    for (const failpoint of FAILPOINTS)
      members = await changeInterrupted(cluster, counters, { failpoint, before: members });
    await expectNothingLostOrDoubled(counters);
  });
});

interface Interruption {
  readonly failpoint: Failpoint;
  readonly before: readonly ChangingNode[];
}

/**
 * One voter is to go and one to come, so that the change has a joint phase in which both sides count; its leader dies
 * on the way. Whatever the others make of it, the change is asked for again. Resolves with the members afterwards.
 */
async function changeInterrupted(
  cluster: ChangingCluster,
  counters: Counters,
  { failpoint, before }: Interruption,
): Promise<readonly ChangingNode[]> {
  const newcomers = await cluster.standby(1);
  const leader = await cluster.leader();
  const leaving = before.find(({ id }) => id !== leader.id);
  const after = [...before.filter((node) => node !== leaving), ...newcomers];
  const dead = await cluster.dieAt(failpoint, () => cluster.askForChange(after));
  await counters.more(STEPS);
  expect(dead.id, failpoint).toBe(leader.id);
  // C_old,new decides the matter, whoever has it: before it is in anybody's log but the leader's, the old members stay.
  const voters = (await cluster.settled()).join();
  expect([idsOf(before).join(), idsOf(after).join()], failpoint).toContain(voters);
  if (failpoint === 'learner-added') expect(voters).toBe(idsOf(before).join());
  if (failpoint === 'new-committed') expect(voters).toBe(idsOf(after).join());
  cluster.restart(dead);
  await cluster.change(after);
  await counters.more(STEPS);
  expect(await cluster.settled(), failpoint).toEqual(idsOf(after));
  if (leaving !== undefined) await haveStopped([leaving]);
  return after;
}

/** Watches a key of its own, through the nodes that there were when it began. */
function watchOf(cluster: ChangingCluster): { hears(value: string): Promise<void> } {
  const values: string[] = [];
  const following = (async () => {
    for await (const event of cluster.client.watch({ key: 'watched', from: 1 })) values.push(event.value ?? '');
  })();
  following.catch(() => {});
  return {
    hears: async (value) => {
      await cluster.client.command(Buffer.from(JSON.stringify({ op: 'put', key: 'watched', value })));
      await eventually(`the watch hears ${value}`, () => (values.includes(value) ? true : undefined));
    },
  };
}

async function startCounters(cluster: ChangingCluster): Promise<Counters> {
  const counters = Counters.start(
    cluster,
    CLIENTS,
    cluster.nodes.map(({ url }) => url),
    PAUSE_MS,
  );
  await counters.more(STEPS);
  return counters;
}

async function expectNothingLostOrDoubled(counters: Counters): Promise<void> {
  await counters.stop();
  expect(await counters.total()).toBe(counters.acknowledged);
}

/** Nodes that were removed stop by themselves, and not as if they had failed. */
async function haveStopped(nodes: readonly ChangingNode[]): Promise<void> {
  for (const { process } of nodes) {
    if (process.exitCode === null) await once(process, 'exit');
    expect(process.exitCode).toBe(0);
  }
}

function idsOf(nodes: readonly ChangingNode[]): readonly string[] {
  return nodes.map(({ id }) => id).sort((a, b) => Number(a) - Number(b));
}
