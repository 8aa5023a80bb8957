import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { NodeReport } from '../../../src/client/protocol/schema.ts';
import { renderPrometheusMetrics } from '../../../src/node/routes/metrics.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { Histogram } from '../../../src/raft/runtime/telemetry/histogram.ts';
import { member, statusOf } from '../../cli/statuses.ts';
import { statsWith } from '../../operate/health/reports.ts';

function buildLatency(...samplesMs: readonly number[]) {
  const histogram = new Histogram();
  for (const ms of samplesMs) histogram.record(ms);
  return histogram.getLatency();
}

const PEER = { roundTrip: buildLatency().recent, snapshotBytes: null };

/** The values differ, so that a metric that reads the wrong field changes the page. */
const REPORT: NodeReport = {
  status: statusOf('1', {
    term: 11,
    lastIndex: 903,
    commitIndex: 902,
    lastApplied: 901,
    members: [member('1'), member('2'), member('3', { isHeard: false })],
    commands: [],
    machineVersion: 12,
    machineVersions: [12, 13].map((version) => ({ version, commands: [] })),
  }),
  stats: statsWith({
    atMs: 1_800_000_000_000,
    uptimeMs: 3_600_000,
    electionTimeoutMs: 1_250,
    totals: { commands: 21, refused: 22, applied: 23, appliedBytes: 24, elections: 25, leaderChanges: 26 },
    latencies: {
      disk: buildLatency(1, 4),
      commit: buildLatency(6, 250, 12_000),
      apply: buildLatency(0.125),
      loopDelay: buildLatency(2, 2, 40, 600),
    },
    queues: { proposals: 31, reads: 32, applies: 33, refused: 34 },
    peers: [
      { ...PEER, id: nodeId('2'), lastContactMs: 41, lagMs: 4_200 },
      { ...PEER, id: nodeId('3'), lastContactMs: 43_000, lagMs: null },
    ],
    disk: { logBytes: 51, freeBytes: 52, freeInodes: 53, fileLosses: 54, isAlmostFull: false },
    state: { bytes: 61, bytesMax: 62 },
    keys: 65,
    leases: 63,
    locks: { count: 64, first: [] },
    differences: [{ id: nodeId('3'), after: logIndex(71), through: logIndex(72) }],
    repairs: { count: 76, kept: { file: '', after: logIndex(76), through: logIndex(78) } },
    timers: { commandErrors: 75, problems: ['a', 'b'].map((name) => ({ name, kind: 'overdue', message: '' })) },
    process: { cpu: 0.81, cpuMs: 82_500, memoryBytes: 83, heap: { liveBytes: 84, bytesMax: 85, isAlmostFull: false } },
  }),
  certificate: { startsMs: 0, endsMs: 1_800_086_400_000 },
  traffic: { reads: 91, refused: 92, denied: 93, readsPerSecond: 94, windowMs: 95, clients: [] },
};

it('the stored page has every metric, with its value and unit', async () => {
  const page = renderPrometheusMetrics(REPORT);
  const source = readFileSync(new URL('../../../src/node/routes/metrics.ts', import.meta.url), 'utf8');

  for (const [, name] of source.matchAll(/'((?:raft|process)_\w+)'/g)) expect(page).toContain(`# TYPE ${name} `);
  await expect(page).toMatchFileSnapshot('metrics.txt');
});

it.each([
  ['raft_is_leader 0', { role: 'follower' }, {}],
  ['raft_has_leader 0', { leaderId: null }, {}],
  ['raft_has_lost_files 1', {}, { disk: { ...REPORT.stats.disk, isLogLost: true } }],
  ['raft_has_log_conflict 1', {}, { logConflict: { leaderId: nodeId('2'), term: term(3) } }],
  ['raft_is_state_unsavable 1', {}, { unsavableState: { index: logIndex(1), reason: '' } }],
] as const)('each flag has its own source: %s', (line, status, stats) => {
  const stored = renderPrometheusMetrics(REPORT).split('\n');
  const page = renderPrometheusMetrics({
    ...REPORT,
    status: { ...REPORT.status, ...status },
    stats: { ...REPORT.stats, ...stats },
  });

  expect(page.split('\n').filter((each) => !stored.includes(each))).toEqual([line]);
});

it('has no series for a node that was removed', () => {
  const peers = [...REPORT.stats.peers, { ...PEER, id: nodeId('9'), lastContactMs: 1, lagMs: 1 }];
  expect(renderPrometheusMetrics({ ...REPORT, stats: { ...REPORT.stats, peers } })).toBe(
    renderPrometheusMetrics(REPORT),
  );
});
