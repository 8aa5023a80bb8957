import { expect, it } from 'vitest';
import { PEER_READS_MAX, PEER_REQUESTS_MAX } from '../../../src/lib/limits.ts';
import { INDEX_ZERO, logIndex, nodeId, TERM_ZERO, term } from '../../../src/raft/model/brands.ts';
import { DEFAULT_TIMING, deriveTimeouts } from '../../../src/raft/model/timing.ts';
import { StreamWire, serveStream } from '../../../src/raft/transport/stream-wire.ts';
import type { Dial, WireMessage, WireReply } from '../../../src/raft/transport/wire.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { SimStreams } from '../../../src/testing/sim/world/streams.ts';
import { helloOf } from './hellos.ts';

/** After how many seconds a peer that never answers is given up, for an entry of this length. */
async function secondsUntilLost(bytes: number): Promise<number> {
  const clock = new SimClock();
  const dial: Dial = (_url, events) => ({
    waitingBytes: 0,
    certifiedId: undefined,
    write: () => {},
    close: () => events.onClose(),
  });
  const entry = { index: logIndex(1), term: term(1), command: new Uint8Array(bytes) };
  const message = {
    type: 'appendEntries',
    term: term(1),
    leaderId: nodeId('1'),
    prevLogIndex: INDEX_ZERO,
    prevLogTerm: TERM_ZERO,
    entries: [entry],
    leaderCommit: INDEX_ZERO,
  } as const;
  let isLost = false;
  new StreamWire({ dial, clock, timeouts: deriveTimeouts(DEFAULT_TIMING) }).send(
    { id: nodeId('2'), url: 'http://node-2' },
    { hello: helloOf('1'), message },
    () => {
      isLost = true;
    },
  );
  for (let seconds = 1; ; seconds++) {
    await clock.run(clock.nowMs() + 1_000);
    if (isLost) return seconds;
  }
}

it('a long entry has time to arrive over a slow link, and a short one is not waited for longer', async () => {
  expect(await secondsUntilLost(100)).toBeLessThanOrEqual(2);
  // At 4 Mbit/s, 1 MB takes two seconds.
  expect(await secondsUntilLost(1_000_000)).toBeGreaterThan(2);
});

/** Connects a wire to a peer that replies when the test says so. */
function connect() {
  const clock = new SimClock();
  const streams = new SimStreams(
    clock,
    (_from, _to, _bytes, arrive) => clock.soon(arrive),
    () => undefined,
  );
  const received: (WireMessage & { reply(reply: WireReply): void })[] = [];
  streams.listen('http://2', (accept) => serveStream(accept, (message, reply) => received.push({ ...message, reply })));
  const wire = new StreamWire({
    dial: streams.createDialer('http://1'),
    clock,
    timeouts: deriveTimeouts(DEFAULT_TIMING),
  });
  const hello = helloOf('1');
  const send = (message: Partial<WireMessage>) =>
    new Promise<WireReply>((resolve) =>
      wire.send({ id: nodeId('2'), url: 'http://2' }, { hello, message: null, ...message }, resolve),
    );
  return { received, send, deliver: () => clock.run(clock.nowMs() + 1) };
}

const ANSWERED = { type: 'answered', hello: helloOf('2'), response: null } as const;

it('each request for a read index carries its term, and gets its own answer', async () => {
  const { received, send, deliver } = connect();
  const terms = [term(1), term(Number.MAX_SAFE_INTEGER), undefined];
  const replies = Promise.all(terms.map((readTerm) => send({ readTerm })));
  await deliver();
  received[2]?.reply(ANSWERED);
  received[1]?.reply({ ...ANSWERED, readIndex: logIndex(2 ** 40) });
  received[0]?.reply({ ...ANSWERED, readIndex: 'not-leader' });
  await deliver();

  expect(received.map(({ readTerm }) => readTerm)).toEqual(terms);
  expect((await replies).map((reply) => reply.type === 'answered' && reply.readIndex)).toEqual([
    'not-leader',
    2 ** 40,
    undefined,
  ]);
});

it('unanswered reads leave room for votes, and answered ones for more reads', async () => {
  const { received, send, deliver } = connect();
  const vote = {
    type: 'requestVote',
    isTransfer: false,
    term: term(2),
    candidateId: nodeId('1'),
    lastLogIndex: INDEX_ZERO,
    lastLogTerm: TERM_ZERO,
  } as const;
  for (let round = 0; round < 2; round++) {
    for (let count = 0; count <= PEER_READS_MAX; count++) void send({ readTerm: term(1) });
    for (let count = 0; count <= PEER_REQUESTS_MAX; count++) void send({ message: vote });
    await deliver();

    expect(received.filter(({ readTerm }) => readTerm !== undefined)).toHaveLength(PEER_READS_MAX);
    expect(received.filter(({ message }) => message !== null)).toHaveLength(PEER_REQUESTS_MAX);
    for (const { reply } of received.splice(0)) reply(ANSWERED);
    await deliver();
  }
});
