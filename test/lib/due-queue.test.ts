import { expect, it } from 'vitest';
import { DueQueue } from '../../src/lib/due-queue.ts';
import { createPrng, nextChance, nextInteger, pickRandom } from '../../src/lib/prng.ts';

interface Item {
  readonly id: number;
  readonly dueMs: number;
  readonly group: number;
}

const createQueue = () =>
  new DueQueue<Item>(
    ({ dueMs }) => dueMs,
    ({ group }) => group,
  );
const listIds = (items: Iterable<Item>) => [...items].map(({ id }) => id).sort((a, b) => a - b);

it.each([
  { times: 1, groups: 1 },
  { times: 1, groups: 4 },
  { times: 5, groups: 2 },
  { times: 100_000, groups: 3 },
])('agrees with a plain list, with $times times and $groups groups', ({ times, groups }) => {
  const [queue, prng, model] = [createQueue(), createPrng(`${times} ${groups}`), [] as Item[]];
  for (let id = 0; id < 9_000; id++) {
    // The queue grows, empties, and grows again.
    if (model.length === 0 || nextChance(prng, Math.floor(id / 3_000) === 1 ? 0.1 : 0.8)) {
      const item = { id, dueMs: nextInteger(prng, 1, times), group: nextInteger(prng, 1, groups) };
      model.push(item);
      queue.add(item);
    } else for (const item of model.splice(nextInteger(prng, 0, model.length - 1), 1)) queue.remove(item);
    expect(queue.earliestMs).toBe(Math.min(...model.map(({ dueMs }) => dueMs)));
    expect(queue.isEmpty).toBe(model.length === 0);
    if (id % 150 !== 0 || model.length === 0) continue;
    const some = pickRandom(prng, model);
    expect(listIds(queue.listDue(some.dueMs))).toEqual(listIds(model.filter(({ dueMs }) => dueMs <= some.dueMs)));
    expect(listIds(queue.listSiblings(some))).toEqual(
      listIds(model.filter(({ dueMs, group }) => dueMs === some.dueMs && group === some.group)),
    );
  }
});

it('reaches the item that has just become due without passing a backlog', () => {
  const queue = createQueue();
  for (let id = 0; id < 20_000; id++) queue.add({ id, dueMs: id, group: 0 });

  expect([...queue.listDue(15_000)].findIndex(({ id }) => id === 15_000)).toSatisfy(
    (at: number) => at >= 0 && at < 256,
  );
});
