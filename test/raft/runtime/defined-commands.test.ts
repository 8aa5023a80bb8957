import { describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { defineMachine } from '../../../src/machines/defined/definition.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import type { HeapVerdict, StateSize } from '../../../src/raft/machine-service.ts';
import { INDEX_ZERO, parseSessionId } from '../../../src/raft/model/brands.ts';
import { calmCluster, outcomeOf, pause, runUntil, serverOf } from '../../support/sim-scenario.ts';

type State = { ids: unknown[] };

/** Sends through a follower, which must pass on the leader's refusal. */
async function start() {
  const commands = {
    add: vi.fn((state: State, ids: unknown[]) => state.ids.push(...ids)),
    take: (state: State) => state.ids.shift(),
    sweep: (state: State) => void state.ids.splice(state.ids.indexOf(-1), 1),
    refuse: vi.fn(() => expect.unreachable('refused')),
    preview: (state: State) => ({ ids: [...state.ids, 1] }),
    spoil: (state: State) => state.ids.push(/x/),
  };
  const queries = { count: vi.fn((state: State) => state.ids.length) };
  const timers = { sweep: (state: State) => (state.ids.includes(-1) ? 0 : undefined) };
  const type = toDefinedType(
    defineMachine({ name: 'm', version: 1, state: (): State => ({ ids: [] }), commands, queries, timers }),
  );
  const sizes: string[] = [];
  const onStateRead = ({ objectCount, bytes }: StateSize) => sizes.push(`${objectCount} objects, ${bytes} bytes`);
  const heap = { judge: vi.fn((): HeapVerdict => 'free'), onStateRead };
  const { cluster, leader } = await calmCluster(3, { createMachine: () => type.create(), heap, skipsStateHash: true });
  const wait = (ms: number) => outcomeOf(cluster, pause(cluster, ms));
  await wait(500);
  const server = serverOf(cluster.nodes.find((node) => node !== leader) ?? leader);
  const send = (text: string, options = {}) =>
    outcomeOf(
      cluster,
      server.command(encodeUtf8(text), options).then(({ response }) => decodeResponse(response)),
    );
  const count = () => outcomeOf(cluster, server.query(encodeUtf8('count'), 'linearizable').then(decodeResponse));
  return { cluster, leader, server, send, count, wait, heap, sizes, handlers: { ...commands, ...queries } };
}

it('each node runs a command once, and one node runs a query once', async () => {
  const { send, count, wait, handlers } = await start();
  expect([await send('add [1]'), await send('refuse'), await count()]).toEqual([1, 'machine-error', 1]);
  await wait(5_000);
  expect([handlers.add, handlers.refuse, handlers.count].map(({ mock }) => mock.calls.length)).toEqual([3, 3, 1]);
});

it('a result may look like a new state', async () => {
  expect(await (await start()).send('preview')).toEqual({ ids: [1] });
});

it('a stack overflow fails the call, and stops no node', async () => {
  const { cluster, send } = await start();
  expect(await send(`add ${JSON.stringify(Array(300_000).fill(7))}`)).toBe('machine-error');
  expect(await send('add [1]')).toBe(1);
  expect(cluster.nodes.map((node) => serverOf(node).isRunning)).toEqual([true, true, true]);
});

it('a node knows the size of the state that it has hashed, and of one that it has just loaded', async () => {
  const { cluster, leader, send, wait, sizes } = await start();
  await send('add [{"to":"ann"}]');
  await wait(3_000);
  expect(sizes.at(-1)).toBe('3 objects, 80 bytes');
  for (const node of cluster.nodes) await outcomeOf(cluster, serverOf(node).stop());
  sizes.length = 0;
  cluster.start(leader);
  await runUntil(cluster, 1_000, () => leader.server?.isRunning === true);
  expect(sizes).toEqual(['3 objects, 80 bytes']);
});

it('the leader reads its state again if the heap may be full, and refuses nothing on that suspicion', async () => {
  const { server, cluster, sizes, heap } = await start();
  heap.judge.mockImplementationOnce(() => {
    sizes.length = 0;
    queueMicrotask(() => sizes.push('proposed'));
    return 'unknown';
  });
  expect(await outcomeOf(cluster, server.command(encodeUtf8('add [1]')))).toHaveProperty('index');
  expect(sizes.slice(0, 2)).toEqual(['2 objects, 39 bytes', 'proposed']);
});

describe('with a full heap', () => {
  /** Takes five seconds of a command's ration. */
  const LARGE_ADD = `add ["${'x'.repeat(5_000)}"]`;

  async function startFull() {
    const context = await start();
    context.heap.judge.mockReturnValue('full');
    return context;
  }

  it('a command gets a kilobyte a second, and uses none of the ration of another', async () => {
    const { leader, send, wait } = await startFull();
    await wait(10_000);
    expect(await send(LARGE_ADD)).toBe(1);
    const { lastIndex } = serverOf(leader).status();
    await wait(3_500);
    expect(await send('add [1]')).toBe('state-full');
    expect(serverOf(leader).status().lastIndex).toBe(lastIndex);
    expect(await send('take')).toHaveLength(5_000);
    await wait(600);
    expect(await send('add [1]')).toBe(1);
  });

  it('the rationing ends with it', async () => {
    const { send, heap } = await startFull();
    await send(LARGE_ADD);
    heap.judge.mockReturnValueOnce('free');
    expect([await send(LARGE_ADD), await send(LARGE_ADD), await send(LARGE_ADD)]).toEqual([2, 3, 'state-full']);
  });

  it('a series ends at a refused command', async () => {
    const { cluster, server, count } = await startFull();
    const commands = [LARGE_ADD, 'add [2]', 'take'].map((text) => ({ command: encodeUtf8(text), place: undefined }));
    const series = server.commands(commands, {});
    expect(await outcomeOf(cluster, series.next())).toMatchObject({ done: false });
    expect([await outcomeOf(cluster, series.next()), await count()]).toEqual(['state-full', 1]);
  });

  it('a retry gets its first response, although a new call is refused', async () => {
    const { send } = await startFull();
    const place = { session: parseSessionId('a'.repeat(32)), sequence: 1, acknowledgedBelow: 1, openedAt: INDEX_ZERO };
    expect([await send(LARGE_ADD, { place }), await send(LARGE_ADD, { place })]).toEqual([1, 1]);
    expect(await send(LARGE_ADD, { place: { ...place, sequence: 2 } })).toBe('state-full');
  });

  it('a timer is not rationed', async () => {
    const { send, count, wait } = await startFull();
    await send(`sweep "${'x'.repeat(9_000)}"`);
    await send('add [-1]');
    await wait(500);
    expect(await count()).toBe(0);
  });
});

it.for([
  { size: 'small', count: 1, waitMs: 100 },
  { size: 'large', count: 20_000, waitMs: 5_000 },
])('an unsupported value in a $size state is reported within $waitMs ms', async ({ count, waitMs }) => {
  const { leader, send, wait } = await start();
  await send(`add ${JSON.stringify(Array(count).fill(0))}`);
  await send('spoil');
  await wait(waitMs);
  expect(serverOf(leader).stats().unsavableState?.reason).toContain(`state.ids[${count}]`);
});
