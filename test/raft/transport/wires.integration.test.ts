import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { PEER_BODY_BYTES_MAX, PEER_REQUESTS_MAX } from '../../../src/lib/limits.ts';
import { systemClock } from '../../../src/raft/clock.ts';
import type { AppendEntries, PreVote, Request, RequestVote, Response } from '../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { HttpWire } from '../../../src/raft/transport/http-wire.ts';
import { createSocketDialer } from '../../../src/raft/transport/socket-stream.ts';
import { StreamWire } from '../../../src/raft/transport/stream-wire.ts';
import type { Wire, WireReply } from '../../../src/raft/transport/wire.ts';
import { helloOf } from './hellos.ts';
import { closeAfterEach, identity, startNode, type TestNode, type TestNodeOptions } from './nodes.ts';

const ONE = '18446744073709551615';
const TWO = '9007199254740993';
const last = { lastLogIndex: logIndex(0), lastLogTerm: term(0) };
const VOTE: RequestVote = {
  type: 'requestVote',
  term: term(2),
  candidateId: nodeId(ONE),
  ...last,
  isTransfer: false,
};
const PRE_VOTE: PreVote = { type: 'preVote', nextTerm: term(2), candidateId: nodeId(ONE), ...last };
const APPEND: AppendEntries = {
  type: 'appendEntries',
  term: term(2),
  leaderId: nodeId(ONE),
  prevLogIndex: logIndex(0),
  prevLogTerm: term(0),
  leaderCommit: logIndex(0),
  entries: [{ index: logIndex(1), term: term(2), command: Uint8Array.of(0, 255) }],
};
const GRANTED: Response = { type: 'requestVoteResponse', term: term(2), voteGranted: true };

const closing = closeAfterEach();

async function start(options: Partial<TestNodeOptions> = {}): Promise<TestNode> {
  const node = await startNode({ identity: identity(TWO), ...options });
  closing.push(() => node.stop());
  return node;
}

const timeouts = { peerSilenceMs: 1_000, peerResponseMs: 2_000 };

const WIRES: readonly { readonly name: string; readonly createWire: () => Wire }[] = [
  { name: 'over HTTP', createWire: () => new HttpWire(timeouts) },
  {
    name: 'over streams',
    createWire: () =>
      new StreamWire({ dial: createSocketDialer(undefined, timeouts.peerSilenceMs), clock: systemClock, timeouts }),
  },
];

describe.each(WIRES)('$name', ({ createWire }) => {
  /** What comes back to node ONE from an address. */
  const send = (url: string | undefined, message: Request | null, wire = createWire()): Promise<WireReply> => {
    closing.push(() => wire.stop());
    return new Promise((resolve) => wire.send({ id: nodeId(TWO), url }, { hello: helloOf(ONE), message }, resolve));
  };

  it('requests and greetings arrive, and come back with who answered', async () => {
    const answers: Record<string, Response> = {
      requestVote: GRANTED,
      preVote: { type: 'preVoteResponse', term: term(1), voteGranted: true },
      appendEntries: {
        type: 'appendEntriesResponse',
        term: term(2),
        success: false,
        conflict: { index: logIndex(1) },
      },
    };
    const two = await start({ answer: (message) => answers[message.type] });
    const hello = helloOf(TWO);
    expect(await send(two.url, null)).toEqual({ type: 'answered', hello, response: null });
    for (const message of [VOTE, PRE_VOTE, APPEND])
      expect(await send(two.url, message)).toEqual({
        type: 'answered',
        hello,
        response: answers[message.type],
      });
    expect(two.received).toEqual([VOTE, PRE_VOTE, APPEND]);
  });

  it('a follower that is behind says so when it accepts entries', async () => {
    const response: Response = {
      type: 'appendEntriesResponse',
      term: term(2),
      success: true,
      unapplied: 3,
      spareBytes: 0,
    };
    const { unapplied: _, ...full } = response;
    const { spareBytes: __, ...late } = response;
    for (const each of [full, late]) {
      const two = await start({ answer: () => each });
      expect(await send(two.url, APPEND)).toMatchObject({ type: 'answered', response: each });
    }
  });

  it('long commands arrive once a node has answered', async () => {
    const response = {
      type: 'appendEntriesResponse',
      term: term(2),
      success: true,
      matchIndex: logIndex(1),
    } as const;
    const two = await start({ answer: () => response });
    const command = new Uint8Array(PEER_BODY_BYTES_MAX / 4).fill(7);
    const long = { ...APPEND, entries: [{ index: logIndex(1), term: term(2), command }] };
    const wire = createWire();
    await send(two.url, null, wire);
    expect((await send(two.url, long, wire)).type).toBe('answered');
    expect(two.received).toEqual([long]);
  });

  it.each([0, 1_800_000_000_123])('an answer comes back with the wall clock %d', async (wallMs) => {
    for (const [message, response] of [[null, null] as const, [VOTE, GRANTED] as const]) {
      const reply = { type: 'answered', hello: helloOf(TWO), response, wallMs } as const;
      expect(await send((await start({ reply })).url, message)).toEqual(reply);
    }
  });

  it('a refusal comes back with its reason', async () => {
    const refused = {
      type: 'refused',
      hello: helloOf(TWO),
      problem: 'outdated',
      reason: 'node 1 is old',
    } as const;
    const two = await start({ reply: refused });
    expect(await send(two.url, VOTE)).toEqual(refused);
    expect(await send(two.url, null)).toEqual(refused);
  });

  it('a message is lost if nobody listens, or something that is not a node', async () => {
    const lost = { type: 'lost', hello: undefined };
    const two = await start();
    await two.stop();
    const isRefused = createWire() instanceof HttpWire ? undefined : true;
    expect(await send(two.url, VOTE)).toEqual({ ...lost, isRefused });
    expect(await send(undefined, VOTE)).toEqual(lost);
    const server = createServer((request, response) => {
      request.resume();
      response.end('{"term":2,"vote_granted":true}');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    closing.push(() => new Promise((resolve) => server.close(resolve)));
    expect(await send(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, VOTE)).toEqual(lost);
  });

  it('no more requests to one node are under way than may be, and one without an answer ends', async () => {
    const two = await start({ answer: () => undefined });
    const wire = createWire();
    const waiting = Array.from({ length: PEER_REQUESTS_MAX }, () => send(two.url, VOTE, wire));
    expect(await send(two.url, VOTE, wire)).toEqual({ type: 'lost', hello: undefined, isBusy: true });
    for (const reply of await Promise.all(waiting)) expect(reply.type).toBe('lost');
    expect(two.received).toHaveLength(PEER_REQUESTS_MAX);
  });
});
