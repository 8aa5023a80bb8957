import { expect, it } from 'vitest';
import { PENDING_PROPOSAL_BYTES_MAX } from '../../../src/lib/limits.ts';
import type { Effects } from '../../../src/raft/core/effects.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { checkedStep } from './checked-step.ts';

/** A sole voter that leads. */
function leader() {
  const core = restoredCore({ size: 1, entries: 0 });
  const run = (input: Input): Effects => {
    const effects = checkedStep(core, input);
    if (effects.persist !== null) run({ type: 'persisted', sequence: effects.persist.sequence });
    return effects;
  };
  const idle = { unapplied: 0, spareBytes: Number.POSITIVE_INFINITY, wallMs: 0 };
  while (core.role !== 'leader') run({ type: 'tick', elapsedMs: 50, ...idle });
  return run;
}

it('a command that is chained to a refused one is refused too, and what follows them is not', () => {
  const tooLong = { proposalId: 1, command: new Uint8Array(PENDING_PROPOSAL_BYTES_MAX + 1) };
  const short = new Uint8Array(1);
  const run = leader();
  const { outcomes, persist } = run({
    type: 'propose',
    proposals: [
      tooLong,
      { proposalId: 2, command: short, isChained: true },
      { proposalId: 3, command: short, isChained: true },
      { proposalId: 4, command: short },
      { proposalId: 5, command: short, isChained: true },
    ],
  });

  expect(outcomes).toEqual([1, 2, 3].map((proposalId) => ({ type: 'rejected', proposalId, reason: 'too-many' })));
  expect(persist?.entries).toHaveLength(2);
});
