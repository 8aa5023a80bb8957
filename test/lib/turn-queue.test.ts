import { expect, it } from 'vitest';
import { toRaftError } from '../../src/lib/errors.ts';
import type { Reader } from '../../src/lib/fair-queue.ts';
import { PENDING_READS_MAX } from '../../src/lib/limits.ts';
import { TurnQueue } from '../../src/lib/turn-queue.ts';
import { SimClock } from '../../src/testing/sim/world/clock.ts';

/** Returns a queue whose turn is used up. Each read takes a whole turn. */
function createBusyQueue() {
  let nowMs = 0;
  const callbacks: (() => void)[] = [];
  const ran: number[] = [];
  const queue = new TurnQueue({
    nowMs: () => nowMs,
    after: () => () => {},
    soon: (callback) => void callbacks.push(callback),
  });
  const run = async (id: number, signal?: AbortSignal) =>
    await queue.run(
      () => {
        nowMs += 100;
        ran.push(id);
      },
      { client: 'one', signal },
    );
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

it('refuses more reads than one client may queue', async () => {
  const { run } = createBusyQueue();
  for (let id = 1; id <= PENDING_READS_MAX; id++) void run(id);
  await expect(run(-1)).rejects.toMatchObject({ code: 'too-many' });
});

/** Returns a queue whose turn is used up. `read` gives `done`, or the code of its error. */
function createTimedQueue() {
  const clock = new SimClock();
  let computedMs = 0;
  const queue = new TurnQueue({
    nowMs: () => clock.nowMs() + computedMs,
    soon: (callback) => clock.soon(callback),
    after: (ms, callback) => clock.after(ms, callback),
  });
  const ran: Reader['client'][] = [];
  const read = async (reader: Reader, costMs = 20) => {
    try {
      return await queue.run(() => {
        computedMs += costMs;
        ran.push(reader.client);
        return 'done';
      }, reader);
    } catch (error) {
      return toRaftError(error).code;
    }
  };
  void read({});
  ran.length = 0;
  return { read, ran, runUntil: (isDone?: () => boolean) => clock.run(clock.nowMs() + 60_000, isDone) };
}

it('lets a cheap read overtake many clients with expensive ones', async () => {
  const { read, ran, runUntil } = createTimedQueue();
  for (let i = 0; i < 640; i++) void read({ client: `busy${i % 64}` });
  await runUntil(() => ran.length >= 150);
  void read({ client: 'other' }, 0);
  await runUntil();
  expect(ran.slice(150, 155)).toContain('other');
});

it('lets a known cheap client overtake a crowd of new ones', async () => {
  const { read, ran, runUntil } = createTimedQueue();
  await runUntil();
  await read({ client: 'other' }, 0);
  for (let i = 0; i < 64; i++) void read({ client: `busy${i}` });
  await runUntil(() => ran.length >= 10);
  void read({ client: 'other' }, 0);
  await runUntil();
  expect(ran.slice(10, 15)).toContain('other');
});

it('skips callers that have left, and serves a half-closed one last', async () => {
  const { read, ran, runUntil } = createTimedQueue();
  const socket = { destroyed: false, readableEnded: false };
  const outcomes = Promise.all([
    read({ client: 'half-closed', socket: { ...socket, readableEnded: true } }),
    read({ client: 'broken', socket }),
    read({ client: 'live' }),
    read({ client: 'late', deadlineMs: 30 }),
    read({ client: 'live' }),
  ]);
  socket.destroyed = true;
  await runUntil();
  expect(await outcomes).toEqual(['done', 'stopping', 'done', 'too-many', 'done']);
  expect(ran).toEqual(['live', 'live', 'half-closed']);
});

it('ends a batch that has computed for long', async () => {
  const { read, ran, runUntil } = createTimedQueue();
  const batch = { bytes: 0, computeMs: 0 };
  for (let i = 0; i < 64; i++) void read({ client: 'one', batch });
  await runUntil();
  expect(ran).toHaveLength(10);
});

it("takes any number of reads from the node's own program, and still those of others", async () => {
  const { read, ran, runUntil } = createTimedQueue();
  for (let i = 0; i < 100_000; i++) void read({}, 0);
  void read({ client: 'other' }, 0);
  await runUntil();
  expect([ran.length, ran.indexOf('other')]).toEqual([100_001, 0]);
});
