import { expect, it } from 'vitest';
import { Interpreter } from './commands.ts';
import { ELECTION_TIMEOUT_MS_MIN } from './sandbox.ts';

/** Lets time pass on node 2 until it campaigns. Returns the factor by which its election timeout was lengthened. */
function measureBackoff(cluster: Interpreter): number {
  let waitedMs = 1;
  while (!cluster.run('tick 2 1').some((line) => line.includes('becomes pre-candidate'))) waitedMs++;
  return 2 ** Math.floor(Math.log2(waitedMs / ELECTION_TIMEOUT_MS_MIN));
}

it('each failed election doubles the timeout up to a cap, until a leader commits', () => {
  const cluster = new Interpreter();
  cluster.run('nodes 1 2 3');
  const factors = [1, 2, 3, 4, 5, 6].map((term) => {
    cluster.run(`send 1->2 vote term=${term} last=0/0`);
    return measureBackoff(cluster);
  });
  expect(factors).toEqual([1, 2, 4, 8, 8, 8]);

  cluster.run('send 1->2 append term=6 prev=0/0 entries=1/6:x commit=0');
  expect(measureBackoff(cluster)).toBe(8);

  for (let heartbeat = 0; heartbeat < 2; heartbeat++) cluster.run('send 1->2 append term=6 prev=1/6 commit=1');
  expect(measureBackoff(cluster)).toBe(1);
});
