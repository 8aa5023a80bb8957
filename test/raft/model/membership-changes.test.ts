import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  type ComparedMembership,
  changesVoters,
  compareMemberships,
  type MemberChange,
} from '../../../src/raft/model/membership-changes.ts';
import { SEED } from '../../support/scale.ts';

type Members = Record<string, Pick<MemberChange, 'role' | 'url'>>;

const members = fc.dictionary(
  fc.constantFrom(...'12345'),
  fc.record({ role: fc.constantFrom('voter', 'learner'), url: fc.constantFrom('http://a', 'http://b') }),
);

function toMembership(all: Members): ComparedMembership {
  const list = (wanted: string) =>
    Object.entries(all).flatMap(([id, { role, url }]) => (role === wanted ? { id, url } : []));
  return { voters: list('voter'), learners: list('learner') };
}

/** Each change must apply to the state that it names, and must alter it. */
function applyChange(all: Members, { type, id, role, url, previousUrl }: MemberChange): Members {
  const { [id]: old, ...others } = all;
  expect(old === undefined).toBe(type === 'added');
  if (old === undefined) return { ...others, [id]: { role, url } };
  if (type === 'removed') return others;
  if (type === 'moved') {
    expect([previousUrl, url === old.url]).toEqual([old.url, false]);
    return { ...others, [id]: { ...old, url } };
  }
  expect(type).toBe(old.role === 'voter' ? 'demoted' : 'promoted');
  return { ...others, [id]: { ...old, role: type === 'promoted' ? 'voter' : 'learner' } };
}

it('applying the changes to the first membership gives the second', async () => {
  const check = (before: Members, after: Members) => {
    const changes = compareMemberships(toMembership(before), toMembership(after));
    const listVoters = (all: Members) =>
      toMembership(all)
        .voters.map(({ id }) => id)
        .join();
    expect(changes.reduce(applyChange, before)).toEqual(after);
    expect(changes.some(changesVoters)).toBe(listVoters(before) !== listVoters(after));
  };
  await fc.assert(fc.property(members, members, check), { seed: SEED, numRuns: 500 });
});

it.each([
  ['another data directory', { incarnation: 'a' }, { incarnation: 'b' }, ['rejoined']],
  ['a data directory that was unknown', { incarnation: null }, { incarnation: 'b' }, []],
  ['a data directory that becomes unknown', { incarnation: 'a' }, { incarnation: null }, []],
  ['an address that was unknown', {}, { url: 'http://a' }, []],
])('compares a member with %s', (_, before, after, types) => {
  const toVoter = (member: object) => ({ voters: [{ id: '1', ...member }], learners: [] });
  expect(compareMemberships(toVoter(before), toVoter(after), new Set('1')).map(({ type }) => type)).toEqual(types);
});
