import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { defineMachine } from '../../../src/machines/defined/definition.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { INDEX_ZERO, parseSessionId } from '../../../src/raft/model/brands.ts';
import { calmCluster, outcomeOf, pause, serverOf } from '../../support/sim-scenario.ts';

const machine = defineMachine({
  name: 'm',
  state: () => ({ ids: [] as number[] }),
  commands: {
    add: (state, ids: number[]) => state.ids.push(...ids),
    /** Uses chance only when it is run again. */
    open: (state) => state.ids.push(state.ids.length === 0 ? 1 : Math.random()),
    stamp: (state) => state.ids.push(new Date().getFullYear()),
  },
  queries: { count: (state) => state.ids.length },
  timers: { stamp: (state) => (state.ids.includes(-1) ? 0 : undefined) },
});

/** Sends through a follower, which must pass on the leader's refusal. */
async function start() {
  const log = vi.fn();
  const { cluster, leader } = await calmCluster(3, { createMachine: () => toDefinedType(machine).create(), log });
  await outcomeOf(cluster, pause(cluster, 500));
  const server = serverOf(cluster.nodes.find((node) => node !== leader) ?? leader);
  const send = (text: string, options = {}) =>
    outcomeOf(
      cluster,
      server.command(encodeUtf8(text), options).then(({ response }) => decodeResponse(response)),
    );
  const count = () => outcomeOf(cluster, server.query(encodeUtf8('count'), 'linearizable').then(decodeResponse));
  return { cluster, leader, server, send, count, log };
}

it('a refused command does not enter the log', async () => {
  const { leader, send } = await start();
  await send('add [1]');
  const { lastIndex } = serverOf(leader).status();
  expect(await send('stamp')).toBe('bad-request');
  expect(serverOf(leader).status().lastIndex).toBe(lastIndex);
});

it('a series ends at a refused command', async () => {
  const { cluster, server, count } = await start();
  const commands = ['add [1]', 'stamp', 'add [2]'].map((text) => ({ command: encodeUtf8(text), place: undefined }));
  const series = server.commands(commands, {});
  expect(await outcomeOf(cluster, series.next())).toMatchObject({ done: false });
  expect([await outcomeOf(cluster, series.next()), await count()]).toEqual(['bad-request', 1]);
});

it('a retry gets its first response, although a new call is refused', async () => {
  const { send } = await start();
  const place = { session: parseSessionId('a'.repeat(32)), sequence: 1, acknowledgedBelow: 1, openedAt: INDEX_ZERO };
  expect([await send('open', { place }), await send('open', { place })]).toEqual([1, 1]);
  expect(await send('open', { place: { ...place, sequence: 2 } })).toBe('bad-request');
});

it("a timer's command is refused too, and the leader logs why", async () => {
  const { cluster, send, count, log } = await start();
  await send('add [-1]');
  await outcomeOf(cluster, pause(cluster, 12_000));
  expect(await count()).toBe(1);
  expect(log.mock.calls.map(([, text]) => text).join()).toContain('failed: The command stamp gave two outcomes');
});

it('a stack overflow fails the call, and stops no node', async () => {
  const { cluster, send } = await start();
  expect(await send(`add ${JSON.stringify(Array(300_000).fill(7))}`)).toBe('machine-error');
  expect(await send('add [1]')).toBe(1);
  expect(cluster.nodes.map((node) => serverOf(node).isRunning)).toEqual([true, true, true]);
});
