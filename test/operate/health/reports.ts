import type { MemberStatus, NodeReport, NodeStatus } from '../../../src/client/protocol/schema.ts';
import { diagnose } from '../../../src/operate/health/diagnose.ts';
import type { ProbeFailure, ProbeResult } from '../../../src/operate/health/observation.ts';
import type { Problem } from '../../../src/operate/health/overview.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import type { Latency, RecentLatency, ServiceStats } from '../../../src/raft/stats.ts';
import { member, statusOf } from '../../cli/statuses.ts';

const NOTHING: RecentLatency = { count: 0, p50Ms: null, p99Ms: null, maxMs: null };

/** A latency with these recent percentiles. */
export function latency(p50Ms: number, p99Ms = p50Ms): Latency {
  return { count: 100, sumMs: 100 * p50Ms, buckets: [], recent: { count: 100, p50Ms, p99Ms, maxMs: p99Ms } };
}

/** The stats of a healthy node after an hour. */
export function statsWith(change: Partial<ServiceStats> = {}): ServiceStats {
  return {
    atMs: 1_800_000_000_000,
    uptimeMs: 3_600_000,
    leaderForMs: 3_000_000,
    totals: { commands: 0, refused: 0, applied: 0, appliedBytes: 0, elections: 0, leaderChanges: 1 },
    latencies: { disk: latency(1, 4), commit: latency(3), apply: latency(0.1), loopDelay: latency(0.4, 3) },
    queues: { proposals: 2, reads: 0, applies: 0, refused: 0 },
    writingForMs: 0,
    peers: [],
    differences: [],
    history: { commandsPerSecond: [30, 31], commitP99Ms: [4, 5] },
    disk: { logBytes: 1024, freeBytes: 1e9, isAlmostFull: false },
    process: { cpu: 0.1, cpuMs: 1000, memoryBytes: 80_000_000 },
    events: [],
    electionTimeoutMs: DEFAULT_TIMING.electionTimeoutMsMin,
    applyBacklogMs: 0,
    writes: { count: 1, entries: 1, bytes: 100 },
    contacts: [],
    watches: 0,
    leases: 0,
    locks: { count: 0, first: [] },
    snapshotIndex: 0,
    membersBeforeEvents: { voters: ['1', '2', '3'].map(nodeId), oldVoters: null, learners: [] },
    transfers: [],
    moves: [],
    removals: [],
    electionsWon: [],
    ...change,
  };
}

/** What a poll finds for a local node that is down. */
export function stopped(type: 'usable' | 'damaged' = 'usable', reason = ''): ProbeFailure {
  return { type: 'stopped', reason, directory: { type, path: '/data' } };
}

interface Changes {
  readonly status?: Partial<NodeStatus>;
  readonly stats?: Partial<ServiceStats>;
}

/** The answers of nodes 1 to 3; node 1 leads. `changes` are by id, `null` for a node that is down. */
export function threeNodes(changes: Readonly<Record<string, Changes | null>> = {}): readonly ProbeResult[] {
  const ids = ['1', '2', '3'];
  const isDown = (id: string): boolean => changes[id] === null;
  const members: readonly MemberStatus[] = ids.map((id) => member(id, { isHeard: !isDown(id) }));
  const peers = ids.map((id) => ({
    id: nodeId(id),
    lastContactMs: isDown(id) ? 1_000 : 5,
    roundTrip: NOTHING,
    lagMs: 0,
    snapshotBytes: null,
  }));
  return ids.map((id): ProbeResult => {
    const change = changes[id];
    const url = `http://node-${id}`;
    if (change === null) return { url, response: stopped() };
    const own: Partial<NodeStatus> = id === '1' ? {} : { role: 'follower' };
    const others = peers.filter((peer) => peer.id !== id);
    const report: NodeReport = {
      status: statusOf(id, { leaderId: '1', members, ...own, ...change?.status }),
      stats: statsWith({ peers: others, ...change?.stats }),
    };
    return { url, response: { type: 'report', report } };
  });
}

export function findProblems(...args: Parameters<typeof diagnose>): readonly Problem[] {
  return diagnose(...args).problems;
}
