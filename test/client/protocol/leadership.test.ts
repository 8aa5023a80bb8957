import { describe, expect, it } from 'vitest';
import {
  findLeaderNamedByQuorum,
  findLeaderWithQuorum,
  findNewestConfigStatus,
} from '../../../src/client/protocol/leadership.ts';
import type { MemberStatus, NodeStatus } from '../../../src/client/protocol/schema.ts';
import { member, statusOf } from '../../cli/statuses.ts';

const IDS = ['9', '10', '18446744073709551615'] as const;
const urlOf = (id: string): string => `http://node-${id}`;

function status(id: string, change: Partial<NodeStatus> = {}): NodeStatus {
  const members: readonly MemberStatus[] = IDS.map((each) => ({
    id: each,
    url: urlOf(each),
    part: 'voter',
    isHeard: null,
    matchIndex: null,
    incarnation: null,
  }));
  return {
    id,
    name: '',
    isOutdated: false,
    clusterId: 'c',
    incarnation: 'i',
    version: '0',
    pid: 1,
    votedFor: null,
    leaderUrl: null,
    role: 'follower',
    term: 2,
    leaderId: '9',
    lastIndex: 7,
    commitIndex: 6,
    lastApplied: 5,
    machine: 'kv',
    members,
    configuration: { index: 0, phase: 'stable', waitsFor: [] },
    ...change,
  };
}

const leader = status('9', { role: 'leader', lastIndex: 9 });

describe('the leader of a report', () => {
  it('is followed by a majority of the members, in its term', () => {
    expect(findLeaderWithQuorum([leader, status('10')])?.id).toBe('9');
    expect(findLeaderWithQuorum([leader])).toBeUndefined();
    expect(findLeaderWithQuorum([leader, status('10', { term: 3 })])).toBeUndefined();
    expect(findLeaderWithQuorum([leader, status('10', { leaderId: null })])).toBeUndefined();
    expect(findLeaderWithQuorum([status('9'), status('10')])).toBeUndefined();
  });

  it('is followed by a node that gives no status here, if it hears that one', () => {
    const members = leader.members.map((each) => ({ ...each, isHeard: each.id === '10' }));
    const hearing = { ...leader, members };

    expect(findLeaderWithQuorum([hearing])).toBeUndefined();
    expect(findLeaderWithQuorum([hearing], ['10'])?.id).toBe('9');
    expect(findLeaderWithQuorum([hearing], [IDS[2]])).toBeUndefined();
  });

  it('is the one of the highest term, even if an old one still leads', () => {
    const next = { leaderId: '10', term: 3 };

    expect(findLeaderWithQuorum([leader, status('10', { role: 'leader', ...next }), status(IDS[2], next)])?.id).toBe(
      '10',
    );
  });
});

describe('a leader that gives no status', () => {
  it('leads if a majority names it, with its own vote', () => {
    expect(findLeaderNamedByQuorum([status('10'), status(IDS[2])])).toBe('9');
    expect(findLeaderNamedByQuorum([status('10')])).toBe('9');
    expect(findLeaderNamedByQuorum([status('10', { leaderId: null })])).toBeUndefined();
    // One more election is under way, which needs a majority too.
    expect(findLeaderNamedByQuorum([status('10'), status(IDS[2], { term: 3, leaderId: null })])).toBe('9');
  });

  it('does not lead if its status says otherwise, or in a joint configuration without both majorities', () => {
    expect(findLeaderNamedByQuorum([status('9'), status('10'), status(IDS[2])])).toBeUndefined();
    const members = ['1', '2', '3'].map((id) => member(id, { part: 'leaving' }));
    const joint = [...members, ...['4', '5', '6'].map((id) => member(id, { part: 'joining' }))];
    const follower = (id: string) => statusOf(id, { role: 'follower', leaderId: '1', members: joint });
    expect(findLeaderNamedByQuorum(['2', '3', '4'].map(follower))).toBeUndefined();
    expect(findLeaderNamedByQuorum(['2', '4', '5'].map(follower))).toBe('1');
  });
});

describe('a configuration', () => {
  it('that is joint needs a leader with both majorities', () => {
    const members = ['1', '2', '3'].map((id) => member(id, { part: 'leaving' }));
    const joint = [...members, ...['4', '5', '6'].map((id) => member(id, { part: 'joining' }))];
    const first = statusOf('1', { members: joint });
    const follower = (id: string) => statusOf(id, { role: 'follower', leaderId: '1' });

    expect(findLeaderWithQuorum([first, ...['2', '3', '4'].map(follower)])).toBeUndefined();
    expect(findLeaderWithQuorum([first, ...['2', '4', '5'].map(follower)])?.id).toBe('1');
  });

  it('is not the newest by its index alone: an isolated leader may have an uncommitted one', () => {
    const cutOff = statusOf('1', {
      term: 2,
      commitIndex: 1,
      configuration: { index: 9, phase: 'new', waitsFor: [] },
    });
    const newer = { role: 'candidate', term: 3, leaderId: null } as const;
    const others = [2, 5].map((index) =>
      statusOf(String(index), { ...newer, configuration: { index, phase: 'stable', waitsFor: [] } }),
    );

    expect(findNewestConfigStatus([cutOff, ...others])?.id).toBe('5');
  });

  it('has a leader even if its learners are silent', () => {
    const members = [member('1'), ...['2', '3'].map((id) => member(id, { part: 'learner' }))];

    expect(findLeaderWithQuorum([statusOf('1', { members })])?.id).toBe('1');
  });
});
