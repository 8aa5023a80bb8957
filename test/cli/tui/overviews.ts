import type { ClusterOverview, NodeOverview } from '../../../src/operate/health/overview.ts';

/** In the local time of the machine, so that the frames are the same in every time zone. */
const AT_MS = new Date(2026, 4, 12, 14, 3, 12).getTime();

const NAMES = ['node1', 'node2', 'node3', 'node4'] as const;

type NodeName = (typeof NAMES)[number];

/** A node that does well; node1 leads. */
function nodeOverview(name: NodeName, changes: Partial<NodeOverview> = {}): NodeOverview {
  const number = NAMES.indexOf(name) + 1;
  const isLeader = name === 'node1';
  return {
    id: String(number),
    name,
    url: `http://127.0.0.1:${7600 + number}`,
    reachable: true,
    reason: null,
    answeredAtMs: AT_MS,
    version: '0.2.0',
    state: 'running',
    role: isLeader ? 'leader' : 'follower',
    part: 'voter',
    term: 3,
    lastIndex: 48_211,
    commitIndex: 48_210,
    lastApplied: 48_210,
    lagEntries: isLeader ? 0 : 1,
    lagMs: isLeader ? 0 : 2,
    lastContactMs: isLeader ? 0 : 12 * number,
    diskP50Ms: 0.6,
    diskP99Ms: 1.1 + number / 10,
    roundTripMs: isLeader ? null : 1.4,
    loopDelayMs: 2 + number,
    cpu: isLeader ? 0.14 : 0.06,
    memoryBytes: (80 + number) * 1e6,
    logBytes: 6_200_000,
    diskFreeBytes: 48e9,
    ...changes,
  };
}

/** A node of which only others tell. */
function goneNode(name: NodeName, changes: Partial<NodeOverview> = {}): NodeOverview {
  return nodeOverview(name, {
    reachable: false,
    answeredAtMs: AT_MS - 12_000,
    state: 'stopped',
    role: null,
    term: null,
    lastIndex: null,
    commitIndex: null,
    lastApplied: null,
    lagEntries: null,
    lagMs: null,
    lastContactMs: null,
    diskP50Ms: null,
    diskP99Ms: null,
    roundTripMs: null,
    loopDelayMs: null,
    cpu: null,
    memoryBytes: null,
    logBytes: null,
    diskFreeBytes: null,
    version: null,
    ...changes,
  });
}

/** The last minute, in which the last `outage` seconds had no leader. */
function history(outage = 0): ClusterOverview['history'] {
  const seconds = Array.from({ length: 60 }, (_, second) => second);
  const hasLeader = (second: number) => second < 60 - outage;
  return {
    writesPerSecond: seconds.map((second) => (hasLeader(second) ? 1_204 + Math.round(500 * Math.sin(second / 5)) : 0)),
    commitP99Ms: seconds.map((second) => (hasLeader(second) ? 3 + (second % 17 === 0 ? 6 : second % 3) / 2 : null)),
  };
}

export const HEALTHY: ClusterOverview = {
  atMs: AT_MS,
  leader: '1',
  leaderForMs: 252_000,
  canWrite: true,
  writes: 'accepted',
  canElect: true,
  toleratedFailures: 1,
  nodes: [nodeOverview('node1'), nodeOverview('node2'), nodeOverview('node3')],
  configuration: { index: 1, phase: 'stable', waitsFor: [] },
  upgrade: { level: 0, levelMax: 0, heldBackBy: [] },
  problems: [],
  events: [
    {
      atMs: AT_MS - 252_000,
      node: 'node1',
      type: 'role',
      message: 'became leader in term 3 with 3 of 3 votes',
      term: 3,
    },
    {
      atMs: AT_MS - 252_300,
      node: 'node1',
      type: 'role',
      message: 'started an election: no leader for 212 ms',
    },
    { atMs: AT_MS - 260_000, node: 'node3', type: 'started', message: 'started with 48,002 entries' },
  ],
  history: history(),
};

/** The leader has just been killed, and the others are about to elect another one. */
export const LEADER_DIED: ClusterOverview = {
  ...HEALTHY,
  leader: null,
  leaderForMs: null,
  canWrite: false,
  writes: 'refused',
  toleratedFailures: 0,
  nodes: [
    goneNode('node1'),
    nodeOverview('node2', {
      role: 'pre-candidate',
      lagEntries: null,
      lagMs: null,
      lastContactMs: null,
      roundTripMs: null,
    }),
    nodeOverview('node3', { lagEntries: null, lagMs: null, lastContactMs: null, roundTripMs: null }),
  ],
  problems: [
    {
      code: 'node-down',
      nodes: ['node1'],
      message: 'node1, the leader until now, is down: its process has ended.',
      suggestions: ['raft cluster start node1'],
    },
    {
      code: 'no-leader',
      nodes: [],
      message: 'There is no leader. An election usually takes less than a second.',
      suggestions: ['raft status'],
    },
  ],
  events: [
    { atMs: AT_MS - 100, node: 'node2', type: 'role', message: 'started an election: no leader for 212 ms' },
    ...HEALTHY.events,
  ],
  history: history(1),
};

/** Two of three nodes do not answer, each for a reason of its own. */
export const MAJORITY_LOST: ClusterOverview = {
  ...LEADER_DIED,
  canElect: false,
  nodes: [
    nodeOverview('node1', { lagEntries: null, lagMs: null, lastContactMs: null }),
    goneNode('node2'),
    goneNode('node3', { state: 'paused' }),
  ],
  problems: [
    {
      code: 'no-quorum',
      nodes: ['node2', 'node3'],
      message: 'Only 1 of 3 voters answers: node2 is down, and node3 is paused.',
      suggestions: ['raft cluster start node2', 'raft cluster resume node3'],
    },
    {
      code: 'node-paused',
      nodes: ['node3'],
      message: 'node3 is paused.',
      suggestions: ['raft cluster resume node3'],
    },
  ],
  events: [
    {
      atMs: AT_MS - 14_000,
      node: 'node1',
      type: 'role',
      message: 'lost contact with a quorum',
    },
    ...HEALTHY.events,
  ],
  history: history(14),
};

/** node4 takes the place of node2, and its disk is slow. */
export const JOINT: ClusterOverview = {
  ...HEALTHY,
  nodes: [
    nodeOverview('node1'),
    nodeOverview('node2', { part: 'leaving' }),
    nodeOverview('node3'),
    nodeOverview('node4', {
      part: 'joining',
      lagEntries: 12_480,
      lagMs: 8_300,
      diskP99Ms: 340,
      roundTripMs: 344,
    }),
  ],
  configuration: { index: 48_190, phase: 'joint', waitsFor: ['4'] },
  problems: [
    {
      code: 'slow-disk',
      nodes: ['node4'],
      message: 'The disk of node4 is slow: 1 in 100 writes takes longer than 340 ms.',
      suggestions: ['iostat -x 1'],
    },
  ],
  events: [
    { atMs: AT_MS - 9_000, node: 'node1', type: 'configuration', message: 'began to replace node2 by node4' },
    ...HEALTHY.events,
  ],
};

/** node1 and node2 have the next version already. */
export const HALF_UPGRADED: ClusterOverview = {
  ...HEALTHY,
  nodes: [nodeOverview('node1'), nodeOverview('node2'), nodeOverview('node3', { version: '0.1.0' })],
  upgrade: { level: 0, levelMax: 1, heldBackBy: ['node3'] },
};
