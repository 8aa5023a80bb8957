import { expect, it } from 'vitest';
import type { Lock } from '../../../src/client/coordination/types.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng } from '../../../src/lib/prng.ts';
import type { Condition } from '../../../src/raft/model/transaction.ts';
import { History } from '../../../src/testing/check/history.ts';
import { type LockClient, LockWorkload } from '../../../src/testing/check/lock-workload.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';

/** Lets each client update the pair once, and returns the outcomes that the lock's holder recorded for that. */
async function recordRefusal(isFailed: (condition: Condition) => boolean): Promise<readonly string[]> {
  const [history, clock] = [new History(), new SimClock()];
  const lock = { name: 'lock', token: 1, release: async () => {} } as unknown as Lock;
  const client: LockClient = {
    lock: async () => lock,
    query: async () => encodeUtf8('{"items":[]}'),
    transaction: async ({ conditions = [] }) => ({ applied: false, failed: conditions.filter(isFailed) }),
    close: () => {},
  };
  const options = { clientCount: 1, firstClientNumber: 0, prefix: '', ttlMs: 1_000, prng: createPrng(1) };
  // The simulated clock stands still, so the clients stay in their first pause.
  void new LockWorkload({ ...options, clock, history, connect: () => client }).run(new AbortController().signal);
  await new Promise(setImmediate);
  return history.operations.filter(({ client }) => client === 0).map(({ outcome }) => outcome.type);
}

it('records a refused cas only if the value differed', async () => {
  expect(await recordRefusal((condition) => 'lock' in condition)).toEqual(['read']);
  expect(await recordRefusal(() => true)).toEqual(['read', 'refused']);
});
