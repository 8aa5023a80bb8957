import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import type { Member } from '../../../src/raft/model/configuration.ts';
import { ReachabilityTracker } from '../../../src/raft/transport/reachability.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';

const two = nodeId('2');

function at(url: string): ReadonlyMap<Member['id'], Member> {
  return new Map([[two, { id: two, url, incarnation: null }]]);
}

it('a node knows how long ago a member answered, and for how long it has tried', async () => {
  const clock = new SimClock();
  const links = new ReachabilityTracker(clock);
  const pass = (ms: number) => clock.run(clock.nowMs() + ms);
  const greetFor = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      links.recordGreetings();
      await pass(1_000);
    }
  };
  links.setMembers(at('http://a'));
  await greetFor(4);
  expect(links.getStats()).toEqual([{ id: two, greetedForMs: 4_000, reachedMs: null, acceptedMs: null }]);
  links.recordReached(two);
  links.recordAccepted(two);
  await greetFor(2);
  expect(links.getStats()).toEqual([{ id: two, greetedForMs: 6_000, reachedMs: 2_000, acceptedMs: 2_000 }]);

  // Nobody could answer while this process was paused, even if it has not greeted since.
  await pass(60_000);
  expect(links.getStats()).toEqual([{ id: two, greetedForMs: 0, reachedMs: 62_000, acceptedMs: 62_000 }]);
  await greetFor(1);
  expect(links.getStats()).toEqual([{ id: two, greetedForMs: 1_000, reachedMs: 63_000, acceptedMs: 63_000 }]);

  links.setMembers(at('http://b'));
  expect(links.getStats()).toEqual([{ id: two, greetedForMs: 0, reachedMs: null, acceptedMs: null }]);
});
