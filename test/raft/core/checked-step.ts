import { EMPTY_BYTES } from '../../../src/lib/bytes.ts';
import type { Effects, Persist } from '../../../src/raft/core/effects.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { getTermAt } from '../../../src/raft/core/log.ts';
import type { CoreState } from '../../../src/raft/core/state.ts';
import { type LogIndex, logIndex, TERM_ZERO, type Term } from '../../../src/raft/model/brands.ts';
import type { Entry } from '../../../src/raft/model/entry.ts';
import { applyPersist } from './disk.ts';
import { type CheckedNode, checkSent, stepNode } from './node-rules.ts';

const nodes = new WeakMap<CoreState, CheckedNode>();

/**
 * `step` with the checks of node-rules.ts, for tests of one core without a sandbox. It keeps a model of the core's disk,
 * which begins with what the core has in memory at the first call. A `persisted` input finishes writes there too.
 */
export function checkedStep(core: CoreState, input: Input): Effects {
  const node = nodes.get(core) ?? createNode(core);
  nodes.set(core, node);
  if (input.type === 'persisted') finishWrites(node, input.sequence);
  const effects = stepNode(node, input);
  if (effects.halt !== null) return effects;
  const { persist, sendBeforePersist, sendAfterPersist } = effects;
  const holdsAll = persist?.hardState !== undefined;
  if (!holdsAll) for (const outgoing of sendBeforePersist) checkSent(node, outgoing);
  const afterPersist = holdsAll ? [...sendBeforePersist, ...sendAfterPersist] : sendAfterPersist;
  if (persist !== null || afterPersist.length > 0) node.writes.push({ persist, afterPersist });
  finishWrites(node, 0);
  return effects;
}

/** Finishes the writes up to `sequence`, and checks the messages that have waited for them. */
function finishWrites(node: CheckedNode, sequence: number): void {
  const isPending = (persist: Persist | null) => persist !== null && persist.sequence > sequence;
  for (let write = node.writes[0]; write !== undefined && !isPending(write.persist); write = node.writes[0]) {
    node.writes.shift();
    if (write.persist !== null) applyPersist(node.durable, write.persist);
    for (const outgoing of write.afterPersist) checkSent(node, outgoing);
  }
}

function createNode(core: CoreState): CheckedNode {
  const { currentTerm, votedFor, dataLoss, log } = core;
  const hardState = { currentTerm, votedFor, abstainThrough: dataLoss.abstainThrough, outdatedBy: dataLoss.outdatedBy };
  const entries = createEntries(log.lastIndex, (index) => getTermAt(log, index) ?? TERM_ZERO);
  const durable = { hardState, entries, baseIndex: log.baseIndex, snapshot: null };
  return { id: core.options.id, core, durable, writes: [] };
}

/** Entries 1 to `count`, without commands. */
function createEntries(count: number, getTerm: (index: LogIndex) => Term): Entry[] {
  const indexes = Array.from({ length: count }, (_, i) => logIndex(i + 1));
  return indexes.map((index) => ({ index, term: getTerm(index), command: EMPTY_BYTES }));
}
