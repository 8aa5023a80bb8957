import { expect, it } from 'vitest';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { readPage } from '../../../src/node/routes/read-page.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { READ_TYPED } from '../../../src/raft/service.ts';
import { fakeService } from '../../raft/transport/nodes.ts';

it.for([
  { way: 'local', consistency: 'linearizable' },
  { way: 'stale', consistency: 'stale' },
  { way: 'forwarded by a lagging node', consistency: 'linearizable', ownIndex: 1 },
  { way: 'forwarded by a node with another history', consistency: 'linearizable', ownIndex: 9_000 },
] as const)('the index of a page is recent, and not above the state that was read: $way', async (scenario) => {
  const machine = new KvMachine();
  machine.apply(logIndex(1), Buffer.from('put old v'));
  let applied = 100;
  let readAt = 0;
  /** Other entries are applied just before and after each read. */
  function readAmidWrites<T>(read: () => T): T {
    readAt = ++applied;
    const result = read();
    applied++;
    return result;
  }
  const service = fakeService({
    status: () => ({ ...fakeService({}).status(), lastApplied: logIndex(scenario.ownIndex ?? applied) }),
    readIndex: async () => logIndex(applied),
    query: async (query) => readAmidWrites(() => machine.query(query)),
    ...(scenario.way === 'local' && { [READ_TYPED]: async (query) => readAmidWrites(() => query.run(machine)) }),
  });

  const page = await readPage(service, { op: 'list', prefix: '', limit: 9, after: null }, scenario.consistency, {});

  expect(page.items).toEqual([{ key: 'old', value: 'v', index: 1 }]);
  expect(page.index).toBeGreaterThanOrEqual(100);
  expect(page.index).toBeLessThanOrEqual(readAt);
});
