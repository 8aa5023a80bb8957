import type { NodeReport, NodeStatus } from '../../client/protocol/schema.ts';
import { stripScheme } from '../../lib/node-url.ts';
import { getNewestVersion, toMachineCode } from '../../raft/model/machine-versions.ts';
import { LATENCY_BOUNDS_MS, type Latency, type ServiceStats } from '../../raft/stats.ts';

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

type Labels = Readonly<Record<string, string>>;
/** One value of a gauge. A sample whose value is null is left out. */
type Sample = readonly [value: number | null, labels?: Labels];

/** A metric's name ends with its unit, and a counter's name with `_total`. Counters reset when the process restarts. */
export function renderPrometheusMetrics({ status, stats, certificate, traffic }: NodeReport): string {
  const { totals, latencies, queues, differences, state, leases, locks } = stats;
  // A removed node's last responses put it back into the statistics.
  const peers = stats.peers.filter(({ id }) => status.members.some((member) => member.id === id));
  // Label peers by address, which is how operators and Prometheus identify a node.
  const getPeerLabels = (id: string): Labels => {
    const url = status.members.find((member) => member.id === id)?.url;
    return { peer: url == null ? id : stripScheme(url) };
  };
  // Empty on a follower: only the leader knows whether a member has responded recently (`isHeard`).
  const peersWithLiveness = status.members.filter(({ id, isHeard }) => id !== status.id && isHeard !== null);
  return [
    ...renderLeadershipMetrics(status, stats),
    renderGauge('raft_log_last_index', 'Index of the last entry in the log.', [[status.lastIndex]]),
    renderGauge('raft_commit_index', 'Index of the last entry known to be committed.', [[status.commitIndex]]),
    renderGauge('raft_applied_index', 'Index of the last entry applied to the state machine.', [[status.lastApplied]]),
    ...renderDiskMetrics(stats),
    renderGauge('raft_state_bytes', 'Estimated memory used by the state.', [[state?.bytes ?? null]]),
    renderGauge('raft_state_max_bytes', 'State size above which the leader accepts only deletes.', [
      [state?.bytesMax ?? null],
    ]),
    renderGauge('raft_keys', 'Number of keys in the key-value store.', [[stats.keys ?? null]]),
    renderGauge('raft_leases', 'Number of leases in the key-value store.', [[leases]]),
    renderGauge('raft_locks', 'Number of locks that are held.', [[locks.count]]),
    ...renderCallMetrics(stats, traffic),
    renderCounter('raft_applied_entries_total', 'Entries applied to the state machine.', totals.applied),
    renderCounter(
      'raft_applied_bytes_total',
      'Bytes of the entries applied to the state machine.',
      totals.appliedBytes,
    ),
    renderCounter('raft_elections_total', 'Elections started by this node.', totals.elections),
    renderCounter('raft_leader_changes_total', 'Leader changes seen by this node.', totals.leaderChanges),
    renderHistogram('raft_disk_write_seconds', 'Duration of a log write, including fsync.', latencies.disk),
    renderHistogram('raft_commit_seconds', 'Time until a majority has written a command to disk.', latencies.commit),
    renderHistogram(
      'raft_apply_seconds',
      'Time from commit until the state machine has applied a command.',
      latencies.apply,
    ),
    renderHistogram('raft_event_loop_delay_seconds', 'Event loop delay.', latencies.loopDelay),
    renderGauge('raft_pending', 'Pending proposals, reads and unapplied entries on this node.', [
      [queues.proposals, { what: 'proposals' }],
      [queues.reads, { what: 'reads' }],
      [queues.applies, { what: 'applies' }],
    ]),
    renderGauge(
      'raft_peer_is_alive',
      'On the leader, whether the peer answered within the last election timeout.',
      peersWithLiveness.map(({ id, isHeard }) => [isHeard === true ? 1 : 0, getPeerLabels(id)]),
    ),
    renderGauge(
      'raft_peer_lag_seconds',
      'On the leader, the age of the first entry that the peer lacks.',
      peers.map(({ id, lagMs }) => [lagMs === null ? null : lagMs / 1000, getPeerLabels(id)]),
    ),
    renderGauge(
      'raft_peer_last_contact_seconds',
      'Time since the last message from the peer.',
      peers.map(({ id, lastContactMs }) => [lastContactMs / 1000, getPeerLabels(id)]),
    ),
    renderGauge(
      'raft_peer_state_differs_index',
      'First index at which the state of the peer was seen to diverge from this node, or 0.',
      status.members
        .filter(({ id }) => id !== status.id)
        // `through` is the index at which the two state hashes were first seen to differ.
        .map(({ id }) => [differences.find((each) => each.id === id)?.through ?? 0, getPeerLabels(id)]),
    ),
    ...renderMachineMetrics(status, stats),
    renderGauge('raft_certificate_expires_seconds', "Time until this node's certificate or its CA expires.", [
      [certificate === undefined ? null : Math.round((certificate.endsMs - stats.atMs) / 1000)],
    ]),
    ...renderProcessMetrics(stats),
  ].join('');
}

function renderLeadershipMetrics(status: NodeStatus, stats: ServiceStats): readonly string[] {
  return [
    renderGauge('raft_is_leader', 'Whether this node is the leader.', [[status.role === 'leader' ? 1 : 0]]),
    renderGauge('raft_has_leader', 'Whether this node knows of a leader.', [[status.leaderId === null ? 0 : 1]]),
    renderGauge('raft_term', 'The current term.', [[status.term]]),
    renderGauge('raft_election_timeout_seconds', 'Shortest time without a leader before this node campaigns.', [
      [stats.electionTimeoutMs / 1000],
    ]),
  ];
}

function renderCallMetrics({ totals }: ServiceStats, traffic: NodeReport['traffic']): readonly string[] {
  return [
    renderCounter('raft_commands_total', 'Client commands answered by this node as the leader.', totals.commands),
    renderCounter('raft_refused_total', 'Requests refused because too many were waiting.', totals.refused),
    renderCounter('raft_reads_total', 'Reads that clients sent to this node.', traffic?.reads ?? 0),
    renderCounter(
      'raft_client_refusals_total',
      'Calls that clients sent to this node and that failed with too-many.',
      traffic?.refused ?? 0,
    ),
    renderCounter(
      'raft_denied_total',
      'Requests refused for their credentials or by the deny list.',
      traffic?.denied ?? 0,
    ),
  ];
}

function renderMachineMetrics(status: NodeStatus, stats: ServiceStats): readonly string[] {
  const { repairs } = stats;
  return [
    renderGauge('raft_machine_version', 'Version of the defined machine that is in effect.', [
      [status.machineVersion ?? null],
    ]),
    renderGauge('raft_machine_newest_version', 'Newest version of the defined machine that this node has.', [
      [status.commands === undefined ? null : getNewestVersion(toMachineCode(status))],
    ]),
    renderGauge('raft_failing_timers', 'On the leader, timers that are broken or overdue, or whose command threw.', [
      [stats.timers?.problems.length ?? 0],
    ]),
    renderCounter('raft_timer_errors_total', 'Commands sent by timers that threw.', stats.timers?.commandErrors ?? 0),
    renderGauge('raft_has_log_conflict', 'Whether a leader lacked a committed entry, or a term had two leaders.', [
      [stats.logConflict === undefined ? 0 : 1],
    ]),
    renderCounter('raft_state_repairs_total', "Times that this node took the leader's state.", repairs?.count ?? 0),
    renderGauge('raft_repaired_index', 'Range of entries that differed before the first repair, or 0.', [
      [repairs?.kept === undefined ? 0 : repairs.kept.after + 1, { bound: 'first' }],
      [repairs?.kept?.through ?? 0, { bound: 'last' }],
    ]),
    renderGauge('raft_is_state_unsavable', 'Whether the state holds a value that a snapshot cannot store.', [
      [stats.unsavableState === undefined ? 0 : 1],
    ]),
  ];
}

function renderDiskMetrics({ disk }: ServiceStats): readonly string[] {
  return [
    renderGauge('raft_log_bytes', 'Size of the log on disk.', [[disk.logBytes]]),
    renderGauge('raft_disk_free_bytes', 'Free disk space.', [[disk.freeBytes]]),
    renderGauge('raft_disk_free_inodes', 'Free inodes on the disk.', [[disk.freeInodes ?? null]]),
    renderGauge('raft_has_lost_files', 'Whether files that a restart needs are gone.', [
      [disk.isLogLost === true ? 1 : 0],
    ]),
    renderCounter('raft_file_losses_total', 'Times that data files were deleted or replaced.', disk.fileLosses ?? 0),
  ];
}

/** Renders the heap and the standard `process_*` metrics, or nothing if the OS does not provide them. */
function renderProcessMetrics({ process, atMs, uptimeMs }: ServiceStats): readonly string[] {
  if (process === null) return [];
  return [
    renderGauge('raft_heap_live_bytes', 'Heap in use after garbage collection.', [[process.heap?.liveBytes ?? null]]),
    renderGauge('raft_heap_max_bytes', 'Heap limit of the process.', [[process.heap?.bytesMax ?? null]]),
    renderCounter('process_cpu_seconds_total', 'Total CPU time used.', process.cpuMs / 1000),
    renderGauge('process_resident_memory_bytes', 'Resident memory size.', [[process.memoryBytes]]),
    renderGauge('process_start_time_seconds', 'Process start time, in Unix time.', [[(atMs - uptimeMs) / 1000]]),
  ];
}

function renderCounter(name: string, help: string, value: number): string {
  return renderMetricFamily(name, 'counter', help, [formatSample(name, value)]);
}

function renderGauge(name: string, help: string, samples: readonly Sample[]): string {
  const lines = samples.flatMap(([value, labels]) => (value === null ? [] : [formatSample(name, value, labels)]));
  return renderMetricFamily(name, 'gauge', help, lines);
}

function renderHistogram(name: string, help: string, { buckets, count, sumMs }: Latency): string {
  let cumulativeCount = 0;
  const lines = LATENCY_BOUNDS_MS.map((boundMs, i) => {
    cumulativeCount += buckets[i] ?? 0;
    return formatSample(`${name}_bucket`, cumulativeCount, { le: String(boundMs / 1000) });
  });
  return renderMetricFamily(name, 'histogram', help, [
    ...lines,
    formatSample(`${name}_bucket`, count, { le: '+Inf' }),
    formatSample(`${name}_sum`, sumMs / 1000),
    formatSample(`${name}_count`, count),
  ]);
}

function renderMetricFamily(name: string, type: string, help: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

/** Label values are addresses, ids and fixed words, so they need no escaping. */
function formatSample(name: string, value: number, labels: Labels = {}): string {
  const labelTexts = Object.entries(labels).map(([label, labelValue]) => `${label}="${labelValue}"`);
  return `${name}${labelTexts.length === 0 ? '' : `{${labelTexts.join(',')}}`} ${value}\n`;
}
