import type { MemberStatus, NodeStatus } from '../../src/client/protocol/schema.ts';

/** A member, as a leader reports it. */
export function member(id: string, change: Partial<MemberStatus> = {}): MemberStatus {
  const url = `http://node-${id}`;
  return {
    id,
    url,
    part: 'voter',
    isHeard: true,
    matchIndex: 9,
    incarnation: null,
    ...change,
  };
}

/** The status of node `id`, by default the leader in term 2. */
export function statusOf(id: string, change: Partial<NodeStatus> = {}): NodeStatus {
  return {
    id,
    name: `node${id}`,
    clusterId: 'c',
    incarnation: `i${id}`,
    version: '0',
    pid: 1,
    role: 'leader',
    term: 2,
    votedFor: null,
    leaderId: id,
    leaderUrl: null,
    lastIndex: 9,
    commitIndex: 9,
    lastApplied: 9,
    machine: 'kv',
    isOutdated: false,
    members: [member(id)],
    configuration: { index: 0, phase: 'stable', waitsFor: [] },
    ...change,
  };
}
