import { describe, expect, it } from 'vitest';
import type { ConfigurationStatus, MemberStatus } from '../../../src/client/protocol/schema.ts';
import {
  decideJoinStep,
  findPendingJoin,
  type JoinState,
  type OwnStatus,
} from '../../../src/node/membership/decide-step.ts';
import { member } from '../../cli/statuses.ts';

const LEARNER = { part: 'learner' } as const;
const ADDED = { ...LEARNER, origin: 'added' } as const;
const VOTER = { part: 'voter' } as const;

/** A configuration with node 1 and, if given, node 9. */
function viewOf(index: number, self?: Partial<MemberStatus>, phase: ConfigurationStatus['phase'] = 'stable') {
  const members = [member('1'), ...(self ? [member('9', { incarnation: 'own', ...self })] : [])];
  return { members, configuration: { index, phase, waitsFor: [] } };
}

function logOf(index: number, self?: Partial<MemberStatus>): OwnStatus {
  return { ...viewOf(index, self), id: '9', isMember: self !== undefined, isOutdated: false, lastApplied: index };
}

/** Half a log, in which an earlier node 9 is a voter. */
const PREDECESSOR = { ...logOf(3, VOTER), isMember: false };

const FORGOTTEN = { own: logOf(6, ADDED), wanted: undefined };

describe('a node that wants to vote', () => {
  it.each<[string, Partial<JoinState>, ReturnType<typeof viewOf>, string]>([
    ['is first added as a learner', {}, viewOf(5), 'request learner'],
    ['waits for another change', {}, viewOf(5, undefined, 'joint'), 'wait'],
    ["asks although it has its predecessor's log", { own: PREDECESSOR }, viewOf(5), 'request learner'],
    ["does not take its predecessor's vote for its own", { own: PREDECESSOR }, viewOf(6, LEARNER), 'wait'],
    ['asks for its vote once it has the log', { own: logOf(6, LEARNER) }, viewOf(6, LEARNER), 'request voter'],
    ['waits until its promotion is committed', { own: logOf(8, VOTER) }, viewOf(8, VOTER, 'new'), 'wait'],
    ['is done when the leader lists it as a voter', { own: logOf(6, LEARNER) }, viewOf(8, VOTER), 'done voter'],
    ['asks again if a request was lost', { addedAt: 5 }, viewOf(5), 'request learner'],
    ['asks again if the entry that added it was lost', { own: logOf(6, LEARNER) }, viewOf(5), 'request learner'],
    ['stays out if it was removed before it had the log', { addedAt: 6 }, viewOf(7), 'removed'],
    ['stays out if somebody else added and removed it', { own: logOf(6, LEARNER) }, viewOf(7), 'removed'],
    [
      'accepts a demotion that only its log shows',
      { own: logOf(9, { ...LEARNER, origin: 'demoted' }) },
      viewOf(9, LEARNER),
      'done learner',
    ],
    [
      'resumes a forgotten join with --auto-join',
      { ...FORGOTTEN, resumesUnsavedJoin: true },
      viewOf(6, ADDED),
      'request voter',
    ],
    [
      'does not if it may have been demoted',
      { ...FORGOTTEN, resumesUnsavedJoin: true },
      viewOf(6, LEARNER),
      'done learner',
    ],
    ['does not with --join', FORGOTTEN, viewOf(6, ADDED), 'done learner'],
    ['does not take the place of another directory', {}, viewOf(5, { incarnation: 'other' }), 'replaced'],
    ['cannot stand for an initial member', {}, viewOf(0, { incarnation: null }), 'outdated'],
    ['cannot vote with lost data', { own: { ...logOf(8, VOTER), isOutdated: true } }, viewOf(8, VOTER), 'outdated'],
  ])('%s', (_name, state, leader, expected) => {
    const step = decideJoinStep(
      { own: logOf(0), incarnation: 'own', wanted: 'voter', resumesUnsavedJoin: false, addedAt: undefined, ...state },
      leader,
    );
    expect('suffrage' in step ? `${step.type} ${step.suffrage}` : step.type).toBe(expected);
  });
});

it("a saved join ends with the node's own promotion, not with its predecessor's", () => {
  const join = { servers: [], part: 'voter' } as const;
  expect(findPendingJoin(join, join, { ...PREDECESSOR, hadEntries: true, addedAt: 6 })).toEqual(join);
  expect(findPendingJoin(join, join, { ...logOf(8, VOTER), hadEntries: true, addedAt: 6 })).toBeUndefined();
});

it('a voter keeps the join that it saved for a rejoin', () => {
  const join = { servers: [], part: 'voter' } as const;
  expect(findPendingJoin(join, join, { ...logOf(8, VOTER), hadEntries: true, addedAt: undefined })).toEqual(join);
});
