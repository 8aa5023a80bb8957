import { expect, it } from 'vitest';
import { resetPeers } from '../../../src/raft/core/peers.ts';
import { step } from '../../../src/raft/core/step.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { restoredCore } from '../../support/restored-core.ts';

it('a follower gets each part of a snapshot once, also if new commands arrive meanwhile', () => {
  const core = restoredCore({ size: 3, entries: 100 });
  core.role = 'leader';
  resetPeers(core);
  const index = logIndex(90);
  const configuration = { index: INDEX_ZERO, configuration: core.configuration };
  const snapshot = { index, term: term(1), level: 0, timeMs: 0, clusterId: 'cluster', configuration };
  step(core, { type: 'snapshotSaved', snapshot, coveredThrough: index });
  expect(core.log.baseIndex).toBe(index);
  const follower = nodeId('2');
  const progress = core.peers.get(follower);
  // It had followed before, and lacks more than the log still has. Its link is quick.
  Object.assign(progress ?? {}, { mode: 'replicate', nextIndex: logIndex(50), matchIndex: logIndex(49) });
  Object.assign(progress?.flow ?? {}, { limitBytes: 4 * 1024 * 1024 });

  const command = encodePayload({ kind: 'noop', timeMs: 0 });
  const sent = [1, 2, 3].flatMap(
    (proposalId) => step(core, { type: 'propose', proposals: [{ proposalId, command }] }).sendBeforePersist,
  );
  const parts = sent.filter(({ to, message }) => to === follower && message.type === 'installSnapshot');
  expect(parts).toHaveLength(1);
});
