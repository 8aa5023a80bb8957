import { pluralize } from '../../../lib/text/counted.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { type Finding, names } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';
import { isBusy, isLate, MANY_PROPOSALS } from '../process-load.ts';
import { STARTED_MS, STUCK_WRITE_MS, slowWrites } from '../slow-writes.ts';
import { canHandOver } from '../tolerance.ts';
import { hasWriteQuorum, takesNoEntries } from '../write-quorum.ts';
import { tryConnection } from './availability-rules.ts';

/** A node is behind if it lacks entries of this age, or has this many entries left to apply. */
const BEHIND_MS = 2_000;
const BEHIND_ENTRIES = 10_000;

/** With timers this late, a process does not always run when it could. */
const LATE_MS = 50;

export function fullDisks({ nodes }: Observation): readonly Finding[] {
  const full = nodes.filter(({ report }) => report?.stats.disk.isAlmostFull === true);
  if (full.length === 0) return [];
  const message = `${names(full)} ${full.length === 1 ? 'is' : 'are'} low on disk space. If a majority are low on space or down, at most deletes are accepted.`;
  const next = [
    {
      text: `Free disk space on ${full.length === 1 ? 'its machine' : 'their machines'}, or delete keys, while a disk is not completely full: raft kv delete KEY`,
    },
  ];
  return [{ code: 'disk-full', nodes: full, message, next }];
}

/** Such a node still sends heartbeats. It ends when it next has to write. */
export function failingDisks({ nodes }: Observation): readonly Finding[] {
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const { failure } = node.report.stats.disk;
    if (failure === undefined) return [];
    const message = `The disk of ${node.name} refuses writes: ${failure}.`;
    const next = { text: `dmesg | tail   # on the machine of ${node.name}: what happened to its disk?` };
    return [{ code: 'disk-fails', nodes: [node], message, next: [next] }];
  });
}

export function slowDisks(observation: Observation): readonly Finding[] {
  const { nodes } = observation;
  // Otherwise, another leader is no faster, or there is none.
  const isOtherBetter =
    nodes.some((node) => isRunning(node) && slowWrites(node.report) === undefined) &&
    canHandOver(observation);
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const slow = slowWrites(node.report);
    if (slow === undefined || slow.large !== undefined) return [];
    const { status, stats } = node.report;
    const leads = status.role === 'leader';
    const whose = `${node.name}${leads ? ', the leader,' : ''}`;
    // Then a write may only have waited for the processor.
    const isLate = (stats.latencies.loopDelay.recent.p99Ms ?? 0) >= LATE_MS;
    const isWaiting = stats.writingForMs >= STUCK_WRITE_MS;
    const how = isWaiting
      ? `has not finished a write for ${formatDuration(stats.writingForMs)}: it is very slow, or hangs`
      : `is slow: a write takes ${slow.tookMs} ms`;
    const message = isLate
      ? `A write of ${whose} takes ${slow.tookMs} ms: its disk is slow, or it gets too little processor time.`
      : `The disk of ${whose} ${how}.`;
    const next = [
      ...(leads && isOtherBetter ? [{ raft: 'leader transfer' }] : []),
      { text: `iostat -x 1   # on the machine of ${node.name}` },
      ...(isLate ? [{ text: `ps -o pid,ni,stat,pcpu,args -p ${status.pid}   # on the same machine` }] : []),
    ];
    return [{ code: 'slow-disk', nodes: [node], message, next }];
  });
}

export function overload(
  { leader, nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const node = nodes.find(({ report }) => report !== null && report === leader);
  if (leader === null || node === undefined || explained.has(node)) return [];
  const { proposals, refused } = leader.stats.queues;
  if (proposals < MANY_PROPOSALS && refused === 0) return [];
  const rate = leader.stats.history.commandsPerSecond.at(-1) ?? 0;
  const turnedAway = refused === 0 ? '' : `, and ${refused} were refused in the last five seconds`;
  const message = `Clients send more than the cluster can handle: ${proposals} commands wait on ${node.name}, which commits ${rate} per second${turnedAway}.`;
  const next = { text: 'Send fewer commands at a time, or combine several changes in one.' };
  return [{ code: 'overload', nodes: [node], message, next: [next] }];
}

export function starvedProcesses(
  { leader, nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  // Under load, every process of a machine waits for the processor.
  if ([...explained].some(({ report }) => report !== null && report === leader && isBusy(report))) return [];
  const starved = nodes.filter(isRunning).filter((node) => {
    if (explained.has(node) || isBusy(node.report) || node.report.stats.uptimeMs < STARTED_MS) return false;
    return isLate(node.report);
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

export function nodesBehind(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const { leader, nodes } = observation;
  return nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    if (explained.has(node)) return [];
    const { status, stats } = node.report;
    const { lagMs = null, snapshotBytes = null } = leader?.stats.peers.find(({ id }) => id === node.id) ?? {};
    const lacks = (leader?.status.lastIndex ?? 0) - status.lastIndex;
    const next = [{ text: 'Wait: it catches up by itself.' }];
    if (snapshotBytes !== null) {
      const message = `${node.name} is receiving a snapshot: ${Math.round(snapshotBytes / 1e6)} MB so far.`;
      return [{ code: 'node-behind', nodes: [node], message, next }];
    }
    const hasHadTime = stats.uptimeMs >= STARTED_MS;
    if (leader !== null && lacks > 0 && hasHadTime && takesNoEntries(status.id, leader)) {
      const leading = nodes.filter(({ report }) => report === leader);
      const message = `${node.name} gets no entries from ${names(leading)}, although it hears from it: new connections between them may fail, or the entries are too large for the link.`;
      return [{ code: 'node-behind', nodes: [node], message, next: [tryConnection(leading, [node])] }];
    }
    if (lagMs !== null && lagMs >= BEHIND_MS && lacks > 0) {
      const waits = hasWriteQuorum(observation) ? '' : ' Writes wait for it.';
      const message = `${node.name} is ${Math.round(lagMs / 1000)} s behind: it lacks ${pluralize(lacks, 'entry', 'entries')}.${waits}`;
      const look = {
        text: 'Check again: if the gap has grown, its network or disk is too slow for the load.',
      };
      return [{ code: 'node-behind', nodes: [node], message, next: [look] }];
    }
    if (stats.queues.applies < BEHIND_ENTRIES) return [];
    const message = `${node.name} is still applying its log: ${stats.queues.applies} entries are left.`;
    return [{ code: 'node-behind', nodes: [node], message, next }];
  });
}
