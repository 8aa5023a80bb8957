import { expect, it, onTestFinished, vi } from 'vitest';
import { BATCH_CALLS, BATCH_OUTCOMES } from '../../../src/client/protocol/call-batch.ts';
import {
  COMMAND_OVERHEAD_BYTES_MAX,
  decodeForwardedCommand,
  encodeForwardedBatch,
} from '../../../src/client/protocol/forwarded-batch.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { EMPTY_BYTES, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { CALLER_NAME_BYTES_MAX, FORWARD_CONNECTIONS_MAX, FORWARD_RESPONSE_BYTES_MAX } from '../../../src/lib/limits.ts';
import type { ExchangeResult } from '../../../src/net/http/exchange.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { HttpForwarder } from '../../../src/node/forward/forward.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { DEFAULT_TIMING, deriveTimeouts } from '../../../src/raft/model/timing.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { sessionId } from '../../raft/sessions/sessions.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const NOT_FOUND = { type: 'answered', status: 404, headers: {} } as const;
const PROXY = { ...NOT_FOUND, body: encodeUtf8('<html>') };
const BROKEN = { type: 'failed', sent: true, cause: 'connection', reason: 'reset' } as const;

/** The leader answers after 500 ms. `requests` has the size of each batch, or `alone`. */
function connect() {
  const clock = new SimClock();
  const requests: (number | 'alone')[] = [];
  const leader: { answerToBatches: ExchangeResult | undefined } = { answerToBatches: undefined };
  const forwarder = new HttpForwarder({
    clock,
    clusterId: 'cluster',
    credentials: undefined,
    timeouts: deriveTimeouts(DEFAULT_TIMING),
    findMemberUrl: () => 'http://leader',
    exchange: async (_, { path, body = EMPTY_BYTES }) => {
      const size = path === PATHS.forwardedBatch ? BATCH_CALLS.count(body) : 'alone';
      requests.push(size);
      await clock.sleep(500);
      const answer = { type: 'answered', status: 200, headers: { 'raft-index': '1', 'raft-term': '1' }, body } as const;
      if (size === 'alone') return answer;
      const outcomes = new Array(size).fill({ status: 200, index: 1, term: 1, body: EMPTY_BYTES });
      return leader.answerToBatches ?? { ...answer, body: BATCH_OUTCOMES.encode(outcomes) };
    },
  });
  const idle = (ms: number) => clock.run(clock.nowMs() + ms);
  const send = (bytes = 1, timeoutMs = 5_000, to = '1', responseBytes = 0) =>
    forwarder
      .batchCommand(
        nodeId(to),
        { command: new Uint8Array(bytes), place: undefined },
        timeoutMs,
        undefined,
        responseBytes,
      )
      .then(
        () => 'done',
        ({ code }) => code,
      );
  const sendTogether = async (...sizes: number[]) => {
    const outcomes = Promise.all(sizes.map((bytes) => send(bytes)));
    await idle(2_000);
    return { outcomes: [...new Set(await outcomes)], requests: requests.splice(0) };
  };
  return { leader, requests, idle, send, sendTogether };
}

it('sends a single command at once, and a burst in full batches after one empty one', async () => {
  const { sendTogether } = connect();
  expect(await sendTogether(1)).toEqual({ outcomes: ['done'], requests: ['alone'] });
  expect(await sendTogether(...new Array(150).fill(1))).toEqual({ outcomes: ['done'], requests: [0, 64, 64, 22] });
  expect(await sendTogether(1, 1, 70_000, 1, 1)).toEqual({ outcomes: ['done'], requests: [2, 'alone', 2] });
});

it('collects commands while all connections are busy, and never sends one that has timed out', async () => {
  const { requests, idle, send, sendTogether } = connect();
  await sendTogether(1, 1);
  for (let count = 0; count < FORWARD_CONNECTIONS_MAX + 10; count++) {
    void send();
    await idle(1);
  }
  const impatient = send(1, 100);
  await idle(2_000);

  expect(await impatient).toBe('unreachable');
  expect(requests.slice(FORWARD_CONNECTIONS_MAX)).toEqual([10]);
});

it.each([undefined, BROKEN])('holds commands back until large responses have arrived or failed', async (answer) => {
  const { leader, requests, idle, send, sendTogether } = connect();
  await sendTogether(1, 1);
  leader.answerToBatches = answer;
  const outcomes = Array.from({ length: 5 }, () => send(1, 5_000, '1', FORWARD_RESPONSE_BYTES_MAX / 4));
  await idle(400);
  expect(requests).toEqual([4]);
  await idle(2_000);
  expect(await outcomes[4]).toBe('done');
});

it('sends commands alone while a proxy refuses batches', async () => {
  const { leader, idle, sendTogether } = connect();
  leader.answerToBatches = PROXY;
  expect(await sendTogether(1, 1)).toEqual({ outcomes: ['done'], requests: [0, 'alone', 'alone'] });
  expect(await sendTogether(1, 1)).toEqual({ outcomes: ['done'], requests: ['alone', 'alone'] });

  leader.answerToBatches = undefined;
  await idle(10_000);
  expect(await sendTogether(1, 1)).toEqual({ outcomes: ['done'], requests: [0, 2] });
});

it.each([
  ['a proxy', PROXY, 'outcome-unknown', [2]],
  ['a broken connection', BROKEN, 'outcome-unknown', [2]],
])('resends a batch only if the answer proves that it was not proposed: %s', async (_, answer, outcome, requests) => {
  const { leader, sendTogether } = connect();
  await sendTogether(1, 1);
  leader.answerToBatches = answer;
  expect(await sendTogether(1, 1)).toEqual({ outcomes: [outcome], requests });

  expect((await sendTogether(1, 1)).outcomes).toEqual(['done']);
});

it('keeps the bytes, caller and session of each command, even of one that looks like a log entry', () => {
  const place = { session: sessionId(1), sequence: 3, acknowledgedBelow: 2, openedAt: 1 };
  const command = Buffer.from(encodePayload({ kind: 'command', command: encodeUtf8('put a 1') }, 'admin'));
  for (const caller of [undefined, 'x'.repeat(CALLER_NAME_BYTES_MAX)])
    for (const sent of [
      { command, caller, place },
      { command, caller, place: undefined },
    ]) {
      const bytes = Buffer.from(encodeForwardedBatch([sent]));
      expect(BATCH_CALLS.decode(bytes)?.map(({ body }) => decodeForwardedCommand(body))).toEqual([sent]);
      expect(bytes.length).toBeLessThanOrEqual(command.length + COMMAND_OVERHEAD_BYTES_MAX);
    }
  expect(decodeForwardedCommand(encodePayload({ kind: 'level', timeMs: 1, level: 9 }))).toBeUndefined();
});

it('fails the commands behind an empty batch at once if that cannot connect, or if there is a new leader', async () => {
  const { leader, idle, send, sendTogether } = connect();
  leader.answerToBatches = { ...BROKEN, sent: false };
  expect(await sendTogether(1, 1)).toEqual({ outcomes: ['unreachable'], requests: [0] });

  const held = Promise.all([send(), send()]);
  await idle(100);
  void send(1, 5_000, '2');
  expect(await held).toEqual(['not-leader', 'not-leader']);
});

it('a follower expects a large response only to a command that can return a large value', async () => {
  const { cluster, leader } = await calmCluster(3);
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'follower',
  );
  await outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put k ${'x'.repeat(10_000)}`)));
  await cluster.clock.run(cluster.clock.nowMs() + 1_000);
  const forward = vi.spyOn(HttpForwarder.prototype, 'batchCommand');
  onTestFinished(() => forward.mockRestore());
  for (const [command, isLarge] of [
    ['{"op":"cas","key":"k","expect":null,"value":"v"}', true],
    ['{"op":"replace","key":"k","index":1,"value":"v"}', true],
    ['{"op":"list","prefix":""}', true],
    ['get k', true],
    ['{"op":"cas","key":"other","expect":null,"value":"v"}', false],
    ['put k v', false],
  ] as const) {
    forward.mockClear();
    await outcomeOf(cluster, serverOf(follower).command(encodeUtf8(command)));
    expect(Number(forward.mock.lastCall?.[4]) >= 10_000, command).toBe(isLarge);
  }
});
