// Tells a slow disk from a hung one (docs/internals/decisions/0029-slow-hosts.md). These rules only decide how long a
// node waits. What counts as a vote or as durable never depends on them.

import { WATCH_IDLE_TIMEOUT_MS } from '../../lib/limits.ts';
import type { NodeId } from '../model/brands.ts';
import { deriveTimeouts, type Timing } from '../model/timing.ts';
import { computeQuorumValue } from './quorum.ts';
import type { CoreState } from './state.ts';

/** A write may take this many times as long as on other nodes, because some need several syncs. */
const WRITE_TIME_RATIO_MAX = 4;

/** By how many election timeouts a leader's write may exceed that. */
const LEADER_WRITE_GRACE_TIMEOUTS = 2;

export type DiskState = Pick<CoreState, 'role' | 'pendingPersists' | 'nowMs'> & { readonly options: Timing };

/** Whether this node has a disk write in progress that is not hung. */
export function isWaitingForDisk({ pendingPersists: [oldestWrite], nowMs, options }: CoreState): boolean {
  return oldestWrite !== undefined && nowMs - oldestWrite.sinceMs <= deriveTimeouts(options).diskMs;
}

/**
 * Whether a follower's write has taken so long that its watchers should try another node. It applies nothing meanwhile,
 * but keeps its leader for far longer. Moving a watch is cheap, so this need not wait for `Timeouts.diskMs`.
 */
export function isFollowerDiskStalled({ role, pendingPersists, nowMs, options }: DiskState): boolean {
  const writingForMs = nowMs - (pendingPersists[0]?.sinceMs ?? nowMs);
  return role !== 'leader' && writingForMs > Math.max(WATCH_IDLE_TIMEOUT_MS, options.electionTimeoutMsMax);
}

/**
 * Whether the leader's disk is hung, or far slower than those of a majority that could replace it. Such a leader could
 * send heartbeats forever without completing any request, so it steps down. It cannot be reelected until that disk
 * stores its own vote.
 */
export function isLeaderDiskStalled(state: CoreState): boolean {
  const { nowMs, options, peers, pendingPersists } = state;
  const { diskMs } = deriveTimeouts(options);
  // A leader with a full proposal queue writes nothing, so only a read can reveal that its disk hangs.
  for (const { readingSinceMs } of peers.values())
    if (readingSinceMs !== null && nowMs - readingSinceMs > diskMs) return true;
  const writingForMs = nowMs - (pendingPersists[0]?.sinceMs ?? nowMs);
  const graceMs = LEADER_WRITE_GRACE_TIMEOUTS * options.electionTimeoutMsMax;
  if (writingForMs <= graceMs) return false;
  return writingForMs > Math.min(diskMs, graceMs + WRITE_TIME_RATIO_MAX * estimateOthersWriteMs(state));
}

/** Returns how long so many syncs take on the slowest of these peers, by its last write, unless its disk hangs. */
export function estimateSyncsMs({ options, peers }: CoreState, ids: Iterable<NodeId>, syncCount: number): number {
  const syncMs = Math.max(0, ...[...ids].map((id) => peers.get(id)?.lastWrite?.tookMs ?? 0));
  return Math.min(syncCount * syncMs, deriveTimeouts(options).diskMs);
}

/** Returns how long the fastest quorum without the leader takes for a write, by each peer's last and current one. */
function estimateOthersWriteMs(state: CoreState): number {
  const estimateWriteMs = (id: NodeId) =>
    Math.max(state.peers.get(id)?.lastWrite?.tookMs ?? Number.POSITIVE_INFINITY, getPendingWriteAgeMs(state, id));
  // Negated, because `computeQuorumValue` prefers high values.
  return -computeQuorumValue(state.configuration, (id) => -estimateWriteMs(id));
}

/** Returns how long a peer's oldest request with data has been in flight; 0 if there is none. */
function getPendingWriteAgeMs({ peers, nowMs }: CoreState, id: NodeId): number {
  for (const { bytes, sentAtMs } of peers.get(id)?.flights.values() ?? []) if (bytes > 0) return nowMs - sentAtMs;
  return 0;
}
