// A follower must be able to catch up while its leader compacts the log, and must not keep it from compacting for ever.

import { expect, it } from 'vitest';
import { isSendingSnapshot } from '../../../src/raft/core/extensions/snapshots.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';
import { SingleNode } from './single-node.ts';

/** Commits one more entry with node 2 alone, and returns a snapshot of the whole log. */
function commitAndSnapshot(node: SingleNode): SnapshotInfo {
  node.propose();
  node.answer('2');
  const configuration = { index: INDEX_ZERO, configuration: node.core.configuration };
  return { clusterId: 'cluster', index: node.core.commitIndex, term: term(1), timeMs: 0, configuration };
}

function save(node: SingleNode, snapshot: SnapshotInfo, coveredThrough = snapshot.index): void {
  node.run({ type: 'snapshotSaved', snapshot, coveredThrough });
}

/** Node 3 answers that its log is empty. Returns the leader's next request to it. */
function reportEmptyLog(node: SingleNode) {
  node.run({ type: 'sendHeartbeats' });
  node.answer('3', { success: false, conflict: { index: logIndex(1) } });
  return node.sent.findLast(({ to }) => to === '3')?.message;
}

it('a leader keeps the entries that a live follower still needs, but not for one that is down', () => {
  const node = new SingleNode().lead();
  const snapshot = commitAndSnapshot(node);
  save(node, snapshot);
  expect(node.core.log.baseIndex).toBe(1);
  node.pass(1_000, ['2']);
  save(node, snapshot);
  expect(node.core.log.baseIndex).toBe(2);
});

it.each([
  [true, 'installSnapshot'],
  [false, 'appendEntries'],
])('with startsPeersFromSnapshot %s, an empty follower gets %s although the log is complete', (starts, type) => {
  const node = new SingleNode({ startsPeersFromSnapshot: starts }).lead();
  expect(reportEmptyLog(node)?.type).toBe('appendEntries');
  node.answer('3');
  save(node, commitAndSnapshot(node), INDEX_ZERO);
  node.answer('3');
  expect(reportEmptyLog(node)?.type).toBe(type);
});

/** A leader that is sending snapshot 2 to node 3. */
function createSendingLeader() {
  const node = new SingleNode().lead();
  const snapshot = commitAndSnapshot(node);
  node.answer('3');
  save(node, snapshot);
  expect(reportEmptyLog(node)).toMatchObject({ type: 'installSnapshot', lastIncludedIndex: 2 });
  return { node, snapshot };
}

it('a transfer holds back compaction until the follower has caught up', () => {
  const { node } = createSendingLeader();
  const newer = commitAndSnapshot(node);
  save(node, newer);
  expect(node.core.log.baseIndex).toBe(2);
  node.pass(100, ['2', '3']);
  save(node, newer);
  expect(node.core.log.baseIndex).toBe(3);
});

it('a transfer of a snapshot that is deleted for lack of space starts over with the newer one', () => {
  const { node, snapshot } = createSendingLeader();
  node.run({ type: 'snapshotsSuperseded', snapshot });
  expect(isSendingSnapshot(node.core)).toBe(true);
  node.run({ type: 'snapshotsSuperseded', snapshot: commitAndSnapshot(node) });
  expect(isSendingSnapshot(node.core)).toBe(false);
  node.pass(5_000, ['2']);
  expect(node.sent.findLast(({ message }) => message.type === 'installSnapshot')?.message).toMatchObject({
    lastIncludedIndex: 3,
  });
});

it('a follower asks for the chunk after the one that it has received', () => {
  const node = new SingleNode();
  const from = nodeId('2');
  const chunk = { lastIncludedIndex: logIndex(9), lastIncludedTerm: term(1), offset: 100, data: new Uint8Array(20) };
  const message = { type: 'installSnapshot', term: term(1), leaderId: from, ...chunk } as const;
  node.run({ type: 'receive', from, requestId: 1, message });
  expect(node.sent).toMatchObject([{ message: { success: false, receivedBytes: 120 } }]);
});
