import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { ExitDetector } from '../../../src/raft/transport/exit-detector.ts';
import { BUSY_REPLY, LOST_REPLY, REFUSED_REPLY, type WireReply } from '../../../src/raft/transport/wire.ts';
import { helloOf } from './hellos.ts';

const PEER = helloOf('2', { run: 'first' });
const answer = (run: string): WireReply => ({ type: 'answered', hello: { ...PEER, run }, response: null });

function createDetector() {
  const [greetings, exits] = [[] as ((reply: WireReply) => void)[], [] as string[]];
  const { trackConnection } = new ExitDetector({
    greet: (_, onReply) => greetings.push(onReply),
    onExit: (id) => exits.push(id),
  });
  return { connect: () => trackConnection(PEER), greetings, exits };
}

it.each([
  ['a refusal', [REFUSED_REPLY], true],
  ['two failures', [LOST_REPLY, LOST_REPLY], true],
  ['an answer of another process', [answer('second')], true],
  ['an answer', [answer('first')], false],
  ['a stale connection, and then an answer', [LOST_REPLY, answer('first')], false],
  ['a connection without room', [BUSY_REPLY], false],
])('after the last connection has closed, judges %s', (_, replies, hasExited) => {
  const { connect, greetings, exits } = createDetector();
  connect()();
  for (const [i, reply] of replies.entries()) greetings[i]?.(reply);

  expect([greetings.length, exits]).toEqual([replies.length, hasExited ? [nodeId('2')] : []]);
});

it('greets nobody while another connection is open, and believes no failure after a new one', () => {
  const { connect, greetings, exits } = createDetector();
  const [closeFirst, closeSecond] = [connect(), connect()];
  closeFirst();
  expect(greetings).toEqual([]);

  closeSecond();
  connect();
  greetings[0]?.(REFUSED_REPLY);
  expect([greetings.length, exits]).toEqual([1, []]);
});
