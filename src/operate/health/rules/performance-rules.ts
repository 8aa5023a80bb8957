// Health rules for performance and capacity: slow, full or failing disks, the state size limit, large writes, too
// many watches, overload, CPU starvation, and lagging followers.

import { pluralize } from '../../../lib/text/counted.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';
import { isBusy, isEventLoopDelayed, OVERLOAD_PROPOSALS } from '../process-load.ts';
import { detectSlowWrites, STARTUP_GRACE_MS, STUCK_WRITE_MS } from '../slow-writes.ts';
import { canTransferLeadership } from '../tolerance.ts';
import { hasWriteQuorum, isReplicationStuck } from '../write-quorum.ts';
import { suggestConnectionTest } from './availability-rules.ts';

/** A node is behind if it lacks entries older than `BEHIND_MS`, or has `BEHIND_ENTRIES` left to apply. */
const BEHIND_MS = 2_000;
const BEHIND_ENTRIES = 10_000;

/** An event loop delay (p99) this high suggests that the process is waiting for the CPU. */
const LOOP_DELAY_MS = 50;

export function findFullDisks({ nodes }: Observation): readonly Finding[] {
  const full = nodes.filter(({ report }) => report?.stats.disk.isAlmostFull === true);
  if (full.length === 0) return [];
  const message = `${formatNodeNames(full)} ${full.length === 1 ? 'is' : 'are'} low on disk space. If a majority are low on space or down, at most deletes are accepted.`;
  const next = [
    {
      text: `Free disk space on ${full.length === 1 ? 'its machine' : 'their machines'}, or delete keys, while a disk is not completely full: raft kv delete KEY`,
    },
  ];
  return [{ code: 'disk-full', nodes: full, message, next }];
}

/** Reports nodes whose disk rejects writes. Such a node still sends heartbeats, and exits at its next write. */
export function findFailingDisks({ nodes }: Observation): readonly Finding[] {
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const { failure } = node.report.stats.disk;
    if (failure === undefined) return [];
    const message = `The disk of ${node.name} refuses writes: ${failure}.`;
    const next = { text: `dmesg | tail   # on the machine of ${node.name}: what happened to its disk?` };
    return [{ code: 'disk-fails', nodes: [node], message, next: [next] }];
  });
}

/** Reports nodes with a slow or hung disk. The thresholds are in `detectSlowWrites`. */
export function findSlowDisks(observation: Observation): readonly Finding[] {
  const { nodes } = observation;
  // Suggest a leadership transfer only if some node has a faster disk and another node can lead.
  const wouldTransferHelp =
    nodes.some((node) => isRunning(node) && detectSlowWrites(node.report) === undefined) &&
    canTransferLeadership(observation);
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const slow = detectSlowWrites(node.report);
    if (slow === undefined || slow.large !== undefined) return [];
    const { status, stats } = node.report;
    const isLeader = status.role === 'leader';
    const subject = `${node.name}${isLeader ? ', the leader,' : ''}`;
    // With a delayed event loop, the write may only have been waiting for the CPU.
    const mayLackCpu = (stats.latencies.loopDelay.recent.p99Ms ?? 0) >= LOOP_DELAY_MS;
    const isStuck = stats.writingForMs >= STUCK_WRITE_MS;
    const symptom = isStuck
      ? `has not finished a write for ${formatDuration(stats.writingForMs)}: it is very slow, or hangs`
      : `is slow: a write takes ${slow.tookMs} ms`;
    const message = mayLackCpu
      ? `A write of ${subject} takes ${slow.tookMs} ms: its disk is slow, or it gets too little processor time.`
      : `The disk of ${subject} ${symptom}.`;
    const next = [
      ...(isLeader && wouldTransferHelp ? [{ raft: 'leader transfer' }] : []),
      { text: `iostat -x 1   # on the machine of ${node.name}` },
      ...(mayLackCpu
        ? [{ text: `ps -o pid,ni,stat,pcpu,args -p ${status.pid}   # on the same machine` }]
        : []),
    ];
    return [{ code: 'slow-disk', nodes: [node], message, next }];
  });
}

export function findOverload(
  { leader, nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const node = nodes.find(({ report }) => report !== null && report === leader);
  if (leader === null || node === undefined || explained.has(node)) return [];
  const { proposals, refused } = leader.stats.queues;
  if (proposals < OVERLOAD_PROPOSALS && refused === 0) return [];
  const rate = leader.stats.history.commandsPerSecond.at(-1) ?? 0;
  const refusedNote = refused === 0 ? '' : `, and ${refused} were refused in the last five seconds`;
  const message = `Clients send more than the cluster can handle: ${proposals} commands wait on ${node.name}, which commits ${rate} per second${refusedNote}.`;
  const next = { text: 'Send fewer commands at a time, or combine several changes in one.' };
  return [{ code: 'overload', nodes: [node], message, next: [next] }];
}

export function findCpuStarvation(
  { leader, nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  // Skip if a busy leader was already reported: under load, every process on a host waits for the CPU.
  if ([...explained].some(({ report }) => report !== null && report === leader && isBusy(report))) return [];
  const starved = nodes.filter(isRunning).filter((node) => {
    if (explained.has(node) || isBusy(node.report) || node.report.stats.uptimeMs < STARTUP_GRACE_MS)
      return false;
    return isEventLoopDelayed(node.report);
  });
  return starved.map((node) => {
    const { stats, status } = node.report;
    const lateMs = Math.round(stats.latencies.loopDelay.recent.p99Ms ?? 0);
    const cpu = Math.round(100 * (stats.process?.cpu ?? 0));
    const message = `${node.name} is short of CPU: its timers fire up to ${lateMs} ms late, and it uses ${cpu}% of a core.`;
    const next = { text: `ps -o pid,ni,stat,pcpu,args -p ${status.pid}   # on the machine of ${node.name}` };
    return { code: 'starved', nodes: [node], message, next: [next] };
  });
}

export function findLaggingNodes(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const { leader, nodes } = observation;
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    if (explained.has(node)) return [];
    const { status, stats } = node.report;
    const { lagMs = null, snapshotBytes = null } = leader?.stats.peers.find(({ id }) => id === node.id) ?? {};
    const missingEntries = (leader?.status.lastIndex ?? 0) - status.lastIndex;
    const next = [{ text: 'Wait: it catches up by itself.' }];
    if (snapshotBytes !== null) {
      const message = `${node.name} is receiving a snapshot: ${Math.round(snapshotBytes / 1e6)} MB so far.`;
      return [{ code: 'node-behind', nodes: [node], message, next }];
    }
    const isPastStartup = stats.uptimeMs >= STARTUP_GRACE_MS;
    if (leader !== null && missingEntries > 0 && isPastStartup && isReplicationStuck(status.id, leader)) {
      const leaderNodes = nodes.filter(({ report }) => report === leader);
      const message = `${node.name} gets no entries from ${formatNodeNames(leaderNodes)}, although it hears from it: new connections between them may fail, or the entries are too large for the link.`;
      return [
        { code: 'node-behind', nodes: [node], message, next: [suggestConnectionTest(leaderNodes, [node])] },
      ];
    }
    if (lagMs !== null && lagMs >= BEHIND_MS && missingEntries > 0) {
      const writesNote = hasWriteQuorum(observation) ? '' : ' Writes wait for it.';
      const message = `${node.name} is ${Math.round(lagMs / 1000)} s behind: it lacks ${pluralize(missingEntries, 'entry', 'entries')}.${writesNote}`;
      const recheck = {
        text: 'Check again: if the gap has grown, its network or disk is too slow for the load.',
      };
      return [{ code: 'node-behind', nodes: [node], message, next: [recheck] }];
    }
    if (stats.queues.applies < BEHIND_ENTRIES) return [];
    const message = `${node.name} is still applying its log: ${stats.queues.applies} entries are left.`;
    return [{ code: 'node-behind', nodes: [node], message, next }];
  });
}
