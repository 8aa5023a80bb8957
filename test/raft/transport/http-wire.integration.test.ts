import { expect, it } from 'vitest';
import { PEER_BODY_BYTES_MAX, SMALL_BODY_BYTES_MAX } from '../../../src/lib/limits.ts';
import type { Response } from '../../../src/raft/core/messages.ts';
import { term } from '../../../src/raft/model/brands.ts';
import { encodeHello } from '../../../src/raft/transport/hello-header.ts';
import { helloOf } from './hellos.ts';
import { closeAfterEach, identity, startNode, type TestNode, type TestNodeOptions } from './nodes.ts';

const ONE = '18446744073709551615';
const TWO = '9007199254740993';
const GRANTED: Response = { type: 'requestVoteResponse', term: term(2), voteGranted: true };

const closing = closeAfterEach();

async function start(options: Partial<TestNodeOptions> = {}): Promise<TestNode> {
  const node = await startNode({ identity: identity(TWO), ...options });
  closing.push(() => node.stop());
  return node;
}

async function post(node: TestNode, path: string, body: string, headers: Record<string, string> = HELLO) {
  const response = await fetch(`${node.url}${path}`, { method: 'POST', body, headers });
  return { status: response.status, text: await response.text() };
}

const HELLO = { 'raft-hello': encodeHello(helloOf('7')) };

it('malformed requests get 400 and an empty response, as the original gives it', async () => {
  const two = await start();
  for (const body of ['', '{', 'null', '[]', '{"term":1}']) {
    expect(await post(two, '/raft/requestvote', body)).toEqual({
      status: 400,
      text: '{"term":0,"vote_granted":false}\n\n',
    });
    expect(await post(two, '/raft/appendentries', body)).toEqual({
      status: 400,
      text: '{"term":0,"success":false}\n\n',
    });
  }
  expect(two.received).toEqual([]);
});

it('requests without a hello, or with one that is malformed, are refused', async () => {
  const two = await start({ answer: () => GRANTED });
  const body = '{"term":2,"candidate_id":7,"last_log_index":0,"last_log_term":0}';
  for (const headers of [{}, { 'raft-hello': '{' }, { 'raft-hello': '{"id":"7"}' }])
    expect(await post(two, '/raft/requestvote', body, headers)).toMatchObject({ status: 409 });
  expect(await post(two, '/raft/requestvote', body)).toMatchObject({ status: 200 });
  expect(two.received).toHaveLength(1);
});

it('bodies beyond what a node sends are refused', async () => {
  const two = await start();
  expect(await post(two, '/raft/requestvote', ' '.repeat(SMALL_BODY_BYTES_MAX + 1))).toMatchObject({
    status: 413,
  });
  expect(await post(two, '/raft/appendentries', ' '.repeat(PEER_BODY_BYTES_MAX + 1))).toMatchObject({
    status: 413,
  });
});

it('whoever asks for the id gets it in decimal, exact to the last digit', async () => {
  const one = await start({ identity: identity(ONE) });
  const response = await fetch(`${one.url}/raft/id`);
  expect(await response.text()).toBe(ONE);
  expect(response.headers.get('content-type')).toBe('text/plain; charset=utf-8');
  expect(response.headers.get('cache-control')).toBe('no-store');
});
