import { expect, it } from 'vitest';
import type { RouteRequest } from '../../../src/net/http/route.ts';
import { createFormat1PeerGuard } from '../../../src/raft/transport/format-1-peers.ts';
import { identity } from './nodes.ts';

const HEADERS = { 'raft-cluster-id': 'cluster-a', 'raft-node-id': '2', 'raft-incarnation': 'incarnation-2' };

it('a member that runs the first release is refused, and both operators learn what to do', () => {
  const warnings: string[] = [];
  const urlOf = (id: string) => (id === '2' ? 'http://two' : undefined);
  const refuse = createFormat1PeerGuard(identity('1'), urlOf, (sentence) => warnings.push(sentence));
  const answerTo = (headers: object) => refuse({ headers } as RouteRequest);

  expect(answerTo({ ...HEADERS, 'raft-hello': '{}' })).toBeUndefined();
  expect(answerTo({ ...HEADERS, 'raft-cluster-id': 'cluster-b' })).toBeUndefined();
  expect(answerTo({ ...HEADERS, 'raft-node-id': '3' })).toBeUndefined();
  expect(answerTo({})).toBeUndefined();
  expect(warnings).toEqual([]);

  // It logs the error only if the answer has these headers.
  expect(answerTo(HEADERS)).toMatchObject({
    status: 409,
    body: expect.stringContaining('start it with the later release'),
    headers: { 'raft-cluster-id': 'cluster-a', 'raft-node-id': '1', 'raft-incarnation': 'incarnation-1' },
  });
  expect(warnings).toEqual([
    'Node 2 at http://two still runs the first release, which cannot work with this one: stop it, then start it with this release.',
  ]);
});
