import { describe, expect, it } from 'vitest';
import {
  buildMembershipRequest,
  getStableMembership,
  planAddOrUpdateMember,
  planPromotion,
  planRemoval,
  planSetMember,
} from '../../../src/client/protocol/membership-plan.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { member, statusOf } from '../../cli/statuses.ts';

const status = statusOf('1', {
  members: [member('1'), member('2'), member('3', { part: 'learner' })],
  configuration: { index: 7, phase: 'stable', waitsFor: [] },
});
const before = getStableMembership(status);
const ids = ({ voters, learners }: typeof before) => [voters.map(({ id }) => id), learners.map(({ id }) => id)];

describe('a plan for other members', () => {
  it('begins with those that the leader shows, and holds for that configuration alone', () => {
    expect(ids(before)).toEqual([['1', '2'], ['3']]);
    expect(buildMembershipRequest(status, before, true)).toEqual({
      ...before,
      expectIndex: 7,
      isForced: true,
    });
  });

  it('cannot be made while another change is under way', () => {
    const configuration = { index: 8, phase: 'joint', waitsFor: [] } as const;

    expect(() => getStableMembership({ ...status, configuration })).toThrow(
      expect.objectContaining({ code: 'change-in-progress' }),
    );
  });

  it('adds a member in one part, whatever it was before', () => {
    const moved = { id: nodeId('3'), url: 'http://elsewhere' };

    expect(ids(planSetMember(before, { id: nodeId('4'), url: 'http://node-4' }, 'learner'))).toEqual([
      ['1', '2'],
      ['3', '4'],
    ]);
    expect(planSetMember(before, moved, 'voter')).toEqual({
      voters: [...before.voters, moved],
      learners: [],
    });
  });

  it('has a member at a new address in the part that it had, and a new one in the part that is asked for', () => {
    const moved = { id: nodeId('3'), url: 'http://elsewhere' };
    const fresh = { id: nodeId('4'), url: 'http://node-4' };

    expect(planAddOrUpdateMember(before, moved, 'voter')).toEqual({
      voters: before.voters,
      learners: [moved],
    });
    expect(ids(planAddOrUpdateMember(before, fresh, 'voter'))).toEqual([['1', '2', '4'], ['3']]);
  });

  it('gives a vote to a learner, and leaves it to a voter', () => {
    expect(ids(planPromotion(before, nodeId('3')))).toEqual([['1', '2', '3'], []]);
    expect(planPromotion(before, nodeId('2'))).toBe(before);
  });

  it('leaves a member out, whatever its part', () => {
    expect(ids(planRemoval(before, nodeId('3')))).toEqual([['1', '2'], []]);
    expect(ids(planRemoval(before, nodeId('1')))).toEqual([['2'], ['3']]);
  });

  it('is about members', () => {
    for (const change of [planPromotion, planRemoval])
      expect(() => change(before, nodeId('9'))).toThrow(expect.objectContaining({ code: 'usage' }));
  });
});
