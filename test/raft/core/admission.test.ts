// A leader that miscounts its backlog or its disk space refuses commands for ever, or fills the disks of its cluster.

import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { SingleNode } from './single-node.ts';

const createLeader = () => new SingleNode({}, { pendingProposalBytesMax: 100, pendingProposalsMax: 3 }).lead();

describe('the backlog of a leader', () => {
  it('has room again once its commands are committed', () => {
    const node = createLeader();
    for (let round = 0; round < 2; round++) {
      expect([60, 41, 40].map((bytes) => node.propose(bytes))).toEqual(['accepted', 'too-many', 'accepted']);
      node.pass(100, ['2']);
    }
  });

  it('includes the commands that wait for a transfer, until that has failed and they are committed', () => {
    const node = createLeader();
    node.propose(30);
    node.run({ type: 'transferLeadership', transferId: 1, target: nodeId('3') });
    expect([30, 41, 1, 1].map((bytes) => node.propose(bytes))).toEqual([
      'accepted',
      'too-many',
      'accepted',
      'too-many',
    ]);
    node.pass(2_000, ['2']);
    expect(node.propose(100)).toBe('accepted');
  });
});

describe('a leader whose followers are low on disk space', () => {
  /** Both followers report their space. */
  function report(node: SingleNode, spareBytes: number): void {
    node.run({ type: 'sendHeartbeats' });
    for (const peer of ['2', '3']) node.answer(peer, { spareBytes });
  }

  it('accepts a command only if it fits twice, for the log and a snapshot, beside the backlog', () => {
    const node = createLeader();
    report(node, 100);
    const results = [51, 30, 21, 20].map((bytes) => node.propose(bytes, { needsSpace: true }));
    expect(results).toEqual(['disk-full', 'accepted', 'disk-full', 'accepted']);
  });

  it('keeps their reports through a rejection, which has none, until the next acknowledgement', () => {
    const node = createLeader();
    const answerAll = (response: Parameters<SingleNode['answer']>[1]) => {
      node.run({ type: 'sendHeartbeats' });
      for (const peer of ['2', '3']) node.answer(peer, response);
    };
    answerAll({ spareBytes: 100, unapplied: 5_000 });
    answerAll({ success: false });
    expect([...node.core.peers.values()].map(({ unapplied }) => unapplied)).toEqual([5_000, 5_000]);
    expect(node.propose(51, { needsSpace: true })).toBe('disk-full');
    node.pass(500, ['2', '3']);
    expect(node.propose(51, { needsSpace: true })).toBe('accepted');
  });

  it('accepts a command that may free space, unless the disks take no write at all', () => {
    const node = createLeader();
    report(node, 1);
    expect(node.propose(50)).toBe('accepted');
    report(node, 0);
    expect(node.propose(50)).toBe('disk-full');
  });

  it('goes on with the follower that has space, but only while that one answers', () => {
    const node = createLeader();
    const passWithFullFollower = (others: string[]) => {
      for (let i = 0; i < 20; i++) {
        node.pass(50, others);
        node.answer('2', { spareBytes: 1 });
      }
    };
    passWithFullFollower(['3']);
    expect(node.propose(10, { needsSpace: true })).toBe('accepted');
    passWithFullFollower([]);
    expect(node.propose(10, { needsSpace: true })).toBe('disk-full');
  });
});

it.each([
  [19, { success: true, spareBytes: 19 }],
  [-5, { success: true, spareBytes: 1 }],
])('a follower with %i spare bytes tells its leader, and that it can still write', (spareBytes, response) => {
  const node = new SingleNode();
  node.run({ type: 'tick', elapsedMs: 1, spareBytes });
  node.receive('2', 'append term=1');
  expect(node.sent).toMatchObject([{ message: response }]);
});
