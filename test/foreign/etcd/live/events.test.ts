import { expect, it } from 'vitest';
import { collectEtcdEvents } from '../../../../src/foreign/etcd/live/events.ts';
import { parsePrometheusText } from '../../../../src/foreign/etcd/live/metrics.ts';
import { buildEtcdObservation } from '../../../../src/foreign/etcd/live/observation.ts';
import { buildEtcdOverview } from '../../../../src/foreign/etcd/live/overview.ts';
import { reconstructPeriods } from '../../../../src/operate/monitor/timeline/timeline.ts';
import { CONTEXT } from './rule-context.ts';

/** One member that started at 1 s, and leads or does not. */
function seenAt(atMs: number, leaderId: string | null) {
  const index = { term: 7, revision: 1, commitIndex: 9, appliedIndex: 9 };
  const rest = { isLearner: false, dbBytes: 0, dbBytesInUse: 0, errors: [] };
  const status = { id: 'm1', clusterId: 'c', version: '3.5.30', leaderId, ...index, ...rest };
  const member = { id: 'm1', name: 'm1', peerUrls: [], clientUrls: ['http://m1'], isLearner: false };
  const metrics = parsePrometheusText('etcd_server_has_leader 1\nprocess_start_time_seconds 1');
  const readings = metrics === undefined ? [] : [{ atMs: 0, metrics }];
  return buildEtcdObservation([{ url: 'http://m1', status, members: [member], readings }], atMs);
}

it('a new leader has its term, and no member has lost one because it started', () => {
  const now = seenAt(90_000, 'm1');
  const events = collectEtcdEvents(now, seenAt(60_000, null));
  expect(events).toMatchObject([
    { atMs: 90_000, node: 'm1', type: 'role', term: 7, message: 'became leader in term 7' },
    { atMs: 1_000, node: 'm1', type: 'started' },
  ]);
  const overview = buildEtcdOverview(now, { leaderForMs: 0, events }, CONTEXT);
  const periods = overview.nodes.flatMap((node) => reconstructPeriods(node, overview));
  expect(periods.map(({ phase }) => phase)).not.toContain('no-contact');
});
