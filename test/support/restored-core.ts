import type { CoreState } from '../../src/raft/core/state.ts';
import { step } from '../../src/raft/core/step.ts';
import { INDEX_ZERO, logIndex, nodeId, TERM_ZERO, term } from '../../src/raft/model/brands.ts';
import { listAllMembers } from '../../src/raft/model/configuration.ts';
import { DEFAULT_TIMING } from '../../src/raft/model/timing.ts';
import { restoreCore } from '../../src/raft/runtime/restore-core.ts';

/**
 * Production's core of node 1 in a cluster of nodes 1 to `size`. Its disk holds so many entries of term 1; entries up
 * to `lostThrough` were damaged, and cut. The others have found its data complete unless told otherwise.
 */
export function restoredCore(node: {
  size: number;
  entries: number;
  lostThrough?: number;
  isProven?: boolean;
}): CoreState {
  const { size, entries, lostThrough = 0, isProven = true } = node;
  const id = nodeId('1');
  const lastTerm = term(Math.min(entries, 1));
  const core = restoreCore(
    { id, timing: DEFAULT_TIMING, seed: 1, levelMax: 0 },
    {
      hardState: { currentTerm: lastTerm, votedFor: null, abstainThrough: logIndex(lostThrough) },
      lastIndex: logIndex(entries),
      termRuns: [
        { firstIndex: INDEX_ZERO, term: TERM_ZERO },
        ...(entries === 0 ? [] : [{ firstIndex: logIndex(1), term: lastTerm }]),
      ],
      configurations: [],
      snapshot: undefined,
      commitHint: INDEX_ZERO,
      startCount: 1,
      warnings: [],
    },
    { id, clusterId: 'cluster', incarnation: 'incarnation' },
    Array.from({ length: size }, (_, i) => ({ id: nodeId(String(i + 1)), url: undefined })),
  );
  if (isProven)
    for (const { id: by } of listAllMembers(core.configuration))
      step(core, { type: 'compared', by, finding: 'complete' });
  return core;
}
