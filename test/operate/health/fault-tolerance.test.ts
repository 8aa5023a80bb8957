import { describe, expect, it } from 'vitest';
import { getVoterSets } from '../../../src/client/protocol/leadership.ts';
import type { MemberStatus } from '../../../src/client/protocol/schema.ts';
import { computeFaultTolerance, type PotentialLeader } from '../../../src/operate/health/fault-tolerance.ts';
import { getQuorumSize } from '../../../src/raft/model/configuration.ts';
import { member } from '../../cli/statuses.ts';
import { Dice } from '../../support/fuzz-dice.ts';

type Part = MemberStatus['part'];

function membersOf(parts: readonly Part[]): readonly MemberStatus[] {
  return parts.map((part, i) => member(String(i), { part }));
}

/** Each voter can lead; a link works if `works` says so. */
function candidatesOf(count: number, works: (from: number, to: number) => boolean): readonly PotentialLeader[] {
  const all = Array.from({ length: count }, (_, i) => i);
  return all.map((from) => ({
    id: String(from),
    supporterIds: new Set(all.filter((to) => from === to || works(from, to)).map(String)),
  }));
}

/** The same by trying every set of failed nodes. */
function byTrial(candidates: readonly PotentialLeader[], members: readonly MemberStatus[]): number {
  let fewest = members.length;
  for (let bits = 0; bits < 2 ** members.length; bits++) {
    const runs = (id: string): boolean => ((bits >> Number(id)) & 1) === 0;
    const leads = ({ id, supporterIds }: PotentialLeader): boolean =>
      runs(id) &&
      getVoterSets(members).every(
        (voters) =>
          voters.filter((voter) => runs(voter.id) && supporterIds.has(voter.id)).length >= getQuorumSize(voters.length),
      );
    if (!candidates.some(leads)) fewest = Math.min(fewest, members.filter(({ id }) => !runs(id)).length);
  }
  return Math.max(0, fewest - 1);
}

describe('how many voters may fail', () => {
  it.each([1, 2, 3, 5, 9, 99])('is a minority of %d that reach each other', (count) => {
    const members = membersOf(Array.from({ length: count }, () => 'voter'));
    const found = computeFaultTolerance(
      candidatesOf(count, () => true),
      getVoterSets(members),
    );
    expect(found).toBe(Math.ceil(count / 2) - 1);
  });

  it('is none if only one of them reaches the others', () => {
    const members = membersOf(['voter', 'voter', 'voter']);
    const candidates = candidatesOf(3, (from, to) => from === 0 || to === 0);
    expect(computeFaultTolerance(candidates, getVoterSets(members))).toBe(0);
  });

  it('is what trying every set of failed nodes finds, also while members change', () => {
    const dice = new Dice('links');
    for (let round = 0; round < 300; round++) {
      const parts = Array.from({ length: dice.integer(1, 9) }, () =>
        dice.chance(0.5) ? 'voter' : dice.pick(['voter', 'leaving', 'joining'] as const),
      );
      const members = membersOf(parts);
      const broken = new Set(
        Array.from({ length: dice.integer(0, 30) }, () => `${dice.integer(0, 8)} ${dice.integer(0, 8)}`),
      );
      const candidates = candidatesOf(parts.length, (from, to) => !broken.has(`${from} ${to}`));
      expect(
        computeFaultTolerance(candidates, getVoterSets(members)),
        JSON.stringify({ parts, broken: [...broken] }),
      ).toBe(byTrial(candidates, members));
    }
  });

  it('is found soon for as many members as there can be, and is never too high', () => {
    const dice = new Dice('links');
    const members = membersOf(Array.from({ length: 99 }, () => 'voter'));
    const candidates = candidatesOf(99, () => dice.chance(0.9));
    const found = computeFaultTolerance(candidates, getVoterSets(members));
    expect(found).toBeGreaterThan(20);
    expect(found).toBeLessThan(50);
  });
});
