// A preference about who leads must never leave a cluster without a leader.

import { describe, expect, it } from 'vitest';
import type { AppendEntriesResponse } from '../../../src/raft/core/messages.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { SingleNode } from './single-node.ts';

type Standing = 'fit' | 'avoiding' | 'replaying' | 'unproven';

function createNode(standing: Standing, id = '1'): SingleNode {
  const node = new SingleNode({ id: nodeId(id), avoidsLeading: standing === 'avoiding' });
  node.host = { isReplaying: standing === 'replaying', unproven: standing === 'unproven' ? 'awaited' : undefined };
  return node;
}

describe("after the leader's exit, of two nodes with equal logs", () => {
  const RANKS = { fit: 0, avoiding: 1, replaying: 1, unproven: 2 } as const;
  const standings = Object.keys(RANKS) as Standing[];

  function grants(id: string, own: Standing, candidate: string, theirs: Standing, last = '1/1'): boolean {
    const node = createNode(own, id);
    node.receive('3', 'append term=1 entries=1/1:a');
    node.pass(50);
    node.run({ type: 'peerPreference', peer: nodeId(candidate), avoidsLeading: theirs === 'avoiding' });
    node.run({ type: 'peerExited', peer: nodeId('3') });
    node.receive(candidate, `prevote term=2 last=${last} handicap=${theirs}`);
    return node.sent.some(({ message }) => message.type === 'preVoteResponse' && message.voteGranted);
  }

  it.each(standings.flatMap((first) => standings.map((second) => [first, second] as const)))(
    'exactly one gives way, if node 1 is %s and node 2 is %s',
    (first, second) => {
      const isFirstBetter = RANKS[first] <= RANKS[second];
      expect([grants('1', first, '2', second), grants('2', second, '1', first)]).toEqual([
        !isFirstBetter,
        isFirstBetter,
      ]);
    },
  );

  it('a longer log still comes first, because no other node can win', () => {
    expect(grants('1', 'fit', '2', 'unproven', '2/1')).toBe(true);
  });
});

describe.each(['avoiding', 'unproven'] as const)('a node that is %s, and could win', (standing) => {
  /** The node has entry 1, and has just won a pre-vote. */
  function createWaitingNode(): SingleNode {
    const node = createNode(standing);
    node.receive('2', 'append term=1 entries=1/1:a');
    while (node.core.role === 'follower') node.pass(50);
    node.grantVotes();
    return node;
  }

  /** Returns whether the node starts an election within this time, if all peers grant their pre-votes. */
  function campaignsWithin(node: SingleNode, ms: number): boolean {
    for (let passedMs = 0; passedMs < ms && node.core.currentTerm === 1; passedMs += 50) {
      node.pass(50);
      node.grantVotes();
    }
    return node.core.currentTerm > 1;
  }

  it('leaves the others an election timeout, and then campaigns itself', () => {
    const node = createWaitingNode();
    const { electionTimeoutMsMax } = node.core.options;
    expect(campaignsWithin(node, electionTimeoutMsMax)).toBe(false);
    expect(campaignsWithin(node, 10 * electionTimeoutMsMax)).toBe(true);
  });

  it.each([
    ['a voter that cannot get its vote', '3', '0/0', true],
    ['an unproven voter that cannot get its vote', '3', '0/0 handicap=unproven', false],
    ['a voter that can win', '3', '1/1', false],
    ['a node that is not a voter', '4', '0/0', false],
  ])('after a pre-vote of %s (%s, last %s), stops waiting: %s', (_, peer, last, stopsWaiting) => {
    const node = createWaitingNode();
    node.receive(peer, `prevote term=2 last=${last}`);
    expect(campaignsWithin(node, 100)).toBe(stopsWaiting);
  });
});

describe('a leader that may choose its successor', () => {
  function chooseSuccessor(node: SingleNode): string | undefined {
    node.run({ type: 'transferLeadership', transferId: 1, target: null });
    return node.core.transfer?.target;
  }

  it.each([
    [[true], '3'],
    [[true, false], '2'],
  ])('goes by the latest of the announcements %j that node 2 avoids leading', (announcements, successor) => {
    const node = new SingleNode().lead();
    for (const avoidsLeading of announcements) node.run({ type: 'peerPreference', peer: nodeId('2'), avoidsLeading });
    expect(chooseSuccessor(node)).toBe(successor);
  });

  it.each<Partial<AppendEntriesResponse>>([{ spareBytes: 1 }, { unapplied: 1_000 }, { unproven: 'lapsed' }])(
    'passes over a follower that could not serve clients: %o',
    (report) => {
      const node = new SingleNode().lead();
      node.run({ type: 'sendHeartbeats' });
      node.answer('2', report);
      expect(chooseSuccessor(node)).toBe('3');
    },
  );

  it('takes a follower that has the committed entries, even if that one avoids leading', () => {
    const node = new SingleNode().lead();
    node.run({ type: 'peerPreference', peer: nodeId('3'), avoidsLeading: true });
    node.propose();
    node.answer('3');
    expect(chooseSuccessor(node)).toBe('3');
  });

  it('refuses if no follower answers, so that it holds no commands back in vain', () => {
    const node = new SingleNode().lead();
    node.pass(node.core.options.electionTimeoutMsMin + 50);
    expect(chooseSuccessor(node)).toBeUndefined();
    expect(node.outcomes).toEqual([{ type: 'transferRejected', transferId: 1, reason: 'no-such-voter' }]);
  });
});

describe('a leader that avoids leading, and has won an ordinary election', () => {
  function createLeader(): SingleNode {
    const node = new SingleNode({ avoidsLeading: true });
    while (node.core.role === 'follower') node.pass(50);
    for (; node.core.role !== 'leader'; node.pass(50)) node.grantVotes();
    announce(node, '2', []);
    return node;
  }

  function announce(node: SingleNode, peer: string, unreached: readonly string[] | undefined): void {
    node.run({ type: 'peerLinks', peer: nodeId(peer), unreached: unreached?.map(nodeId) });
  }

  /** Only node 2 answers. Returns how often the leader has asked it to take over by then, counting each attempt once. */
  function countAttempts(node: SingleNode, ms: number, report: Partial<AppendEntriesResponse>, hasDiverged = false) {
    const attempts = new Set<number>();
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      node.run({ type: 'tick', elapsedMs: 50, hasDiverged });
      node.answer('2', report);
      if (node.core.transfer?.target === '2') attempts.add(node.core.transfer.deadlineMs);
    }
    return attempts.size;
  }

  it.each([
    ['does not reach the leader', '2', ['1']],
    ['does not reach another member', '2', ['3']],
    ['is not reached by another member', '3', ['2']],
    ['does not say whom it reaches', '2', undefined],
  ])('does not hand back while the voter %s', (_, peer, unreached) => {
    const node = createLeader();
    announce(node, peer, unreached);
    for (let passedMs = 0; passedMs < 5_000; passedMs += 50) {
      node.pass(50, ['2', '3']);
      expect(node.core.transfer).toBeNull();
    }
    announce(node, peer, []);
    for (let passedMs = 0; passedMs < 2_500 && node.core.transfer === null; passedMs += 50) node.pass(50, ['2', '3']);
    expect(node.core.transfer?.target).toBe('2');
  });

  it('hands back although the voter does not reach a member that is silent', () => {
    const node = createLeader();
    announce(node, '2', ['3']);
    expect(countAttempts(node, 4_500, {})).toBe(1);
  });

  it('gives the peers time to report a broken link, in each term', () => {
    const node = createLeader();
    expect(countAttempts(node, 3_500, {})).toBe(0);
    node.receive('2', `append term=${node.core.currentTerm + 1}`);
    for (; node.core.role !== 'leader'; node.pass(50)) node.grantVotes();
    expect(countAttempts(node, 3_500, {})).toBe(0);
    expect(countAttempts(node, 1_000, {})).toBe(1);
  });

  it.each<Partial<AppendEntriesResponse>>([{ unapplied: 1 }, { spareBytes: 1 }])(
    'hands back only once a voter no longer reports %j',
    (report) => {
      const node = createLeader();
      expect(countAttempts(node, 10_000, report)).toBe(0);
      expect(countAttempts(node, 2_500, {})).toBe(1);
    },
  );

  it('does not trust a single report without a backlog', () => {
    const node = createLeader();
    for (let i = 0; i < 5; i++)
      expect(countAttempts(node, 1_500, { unapplied: 1 }) + countAttempts(node, 800, {})).toBe(0);
  });

  it('does not hand back to a voter that has applied its first entry, but stays far behind', () => {
    const node = createLeader();
    for (let i = 0; i < 20; i++) {
      node.propose();
      expect(countAttempts(node, 500, { unapplied: node.core.commitIndex })).toBe(0);
    }
    const { commitIndex } = node.core;
    expect(countAttempts(node, 5_000, { unapplied: commitIndex - 1 })).toBe(0);
  });

  it('leads on while it knows that nodes have diverged', () => {
    expect(countAttempts(createLeader(), 10_000, {}, true)).toBe(0);
  });

  it('gives up after two attempts that hold back writes in vain', () => {
    expect(countAttempts(createLeader(), 60_000, {})).toBe(2);
  });
});
