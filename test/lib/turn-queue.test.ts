import { expect, it } from 'vitest';
import { PENDING_READS_MAX } from '../../src/lib/limits.ts';
import { TurnQueue } from '../../src/lib/turn-queue.ts';

/** Returns a queue whose turn is used up. Each read takes a whole turn. */
function createBusyQueue() {
  let nowMs = 0;
  const callbacks: (() => void)[] = [];
  const ran: number[] = [];
  const queue = new TurnQueue({ nowMs: () => nowMs, soon: (callback) => void callbacks.push(callback) });
  const run = async (id: number, signal?: AbortSignal) =>
    await queue.run(() => {
      nowMs += 100;
      ran.push(id);
    }, signal);
  void run(0);
  return { queue, run, ran, callbacks, endTurn: () => callbacks.shift()?.() };
}

it('runs waiting reads in order, with one callback for each turn', () => {
  const { run, ran, callbacks, endTurn } = createBusyQueue();
  for (const id of [1, 2, 3]) void run(id);
  endTurn();
  void run(4);
  expect([ran, callbacks.length]).toEqual([[0, 1], 1]);
  while (callbacks.length > 0) endTurn();
  expect(ran).toEqual([0, 1, 2, 3, 4]);
});

it.each(['aborted', 'stopped'])('does not run a read once it is %s', async (reason) => {
  const { queue, run, ran, endTurn } = createBusyQueue();
  const controller = new AbortController();
  const read = run(1, controller.signal);
  if (reason === 'aborted') controller.abort();
  else queue.stop();
  endTurn();
  await expect(read).rejects.toMatchObject({ code: 'stopping' });
  expect(ran).toEqual([0]);
});

it('runs no new read after it has stopped', async () => {
  const { queue, run, endTurn } = createBusyQueue();
  endTurn();
  queue.stop();
  await expect(run(1)).rejects.toMatchObject({ code: 'stopping' });
});

it('refuses more reads than a node may hold', async () => {
  const { run } = createBusyQueue();
  for (let id = 1; id <= PENDING_READS_MAX; id++) void run(id);
  await expect(run(-1)).rejects.toMatchObject({ code: 'too-many' });
});
