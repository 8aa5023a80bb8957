import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { formatTopText } from '../../../src/cli/tui/top/top-text.ts';
import { NodeProbe } from '../../../src/client/node-probe.ts';
import type { NodeProbeFailure, NodeProbeResult } from '../../../src/client/protocol/probe-result.ts';
import { formatNodeRole } from '../../../src/operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { watchCluster } from '../../../src/operate/monitor/watch-cluster.ts';
import { OverviewDecoder, OverviewEncoder } from '../../../src/operate/recording/format.ts';
import { buildPageData } from '../../../src/operate/recording/page/page-data.ts';
import { renderClusterStatus } from '../../support/piped.ts';
import { threeNodes } from '../health/reports.ts';

const TUNNEL = 'http://tunnel';
const HEALTHY = 'node1 leader, node2 follower, node3 follower';
const UNKNOWN = 'node1 unknown, node2 unknown, node3 unknown';

interface Faults {
  /** How the given address fails. */
  readonly link?: NodeProbeFailure['type'];
  readonly dropsRelays?: boolean;
  readonly hangsElsewhere?: boolean;
  readonly deadId?: string;
}

/** `server` leads to node2. The other addresses fail with `obstacle`, if there is one. */
function watch(server: string, obstacle?: NodeProbeFailure['type']) {
  let faults: Faults = {};
  const overviews: ClusterOverview[] = [];
  const respond = (id: string): NodeProbeResult => {
    const response = threeNodes({ [faults.deadId ?? '']: null })[Number(id) - 1]?.response;
    return response?.type === 'report' ? response : { type: 'refused', reason: '' };
  };
  vi.spyOn(Date, 'now').mockImplementation(() => 1_800_000_000_000 + 1000 * overviews.length);
  vi.spyOn(NodeProbe.prototype, 'fetchReport').mockImplementation(async (url) => {
    if (url !== server && faults.hangsElsewhere) return new Promise(() => {});
    const type = url === server ? faults.link : (obstacle ?? faults.link);
    return type ? { type, reason: '' } : respond(url === server ? '2' : url.slice(-1));
  });
  vi.spyOn(NodeProbe.prototype, 'fetchReportVia').mockImplementation(async (_url, id) =>
    faults.link || faults.dropsRelays ? undefined : respond(id),
  );
  const polls = watchCluster({ servers: [server], localCluster: undefined, credentials: undefined, intervalMs: 1 });
  onTestFinished(async () => {
    await polls.return(undefined);
    vi.restoreAllMocks();
  });
  const getLast = () => overviews.at(-1) as ClusterOverview;
  const [encoder, decoder] = [new OverviewEncoder(), new OverviewDecoder()];
  return {
    getLast,
    listEvents: () => getLast().events.map(({ node, message }) => `${node} ${message}`.trim()),
    buildPage: () => buildPageData({ intervalMs: 1000, version: '', utcOffsetMinutes: 0 }, overviews),
    async poll(next: Faults = {}, count = 1) {
      faults = next;
      for (let i = 0; i < count; i++)
        overviews.push(decoder.decode(JSON.parse(encoder.encode((await polls.next()).value))) as ClusterOverview);
      const { nodes, leader } = getLast();
      return nodes.map((node) => `${node.name} ${formatNodeRole(node, leader)}`).join(', ');
    },
  };
}

describe.each(['refused', 'silent', 'unreachable'] as const)('a tunnel, with advertised addresses %s', (obstacle) => {
  it.each<Faults>([{ link: 'refused' }, { link: 'silent' }, { dropsRelays: true }])('survives %j', async (faults) => {
    const { poll, getLast, listEvents, buildPage } = watch(TUNNEL, obstacle);
    expect(await poll({}, 2)).toBe(HEALTHY);
    expect(getLast().problems).toEqual([]);
    expect(renderClusterStatus(getLast())).toContain('http://node-2');

    expect(await poll(faults, 6)).toBe(UNKNOWN);
    expect(formatTopText(getLast(), { columns: 120 })).toMatch(/Last seen 6.* ago.*lost contact.*unknown.* 10%/s);
    expect(await poll({}, 3)).toBe(HEALTHY);
    await poll(faults, 2);

    expect(listEvents()).toEqual([expect.stringContaining('this host regained contact')]);
    const { lanes, refused, moments } = buildPage();
    expect(refused).toEqual([]);
    expect(new Set(lanes.flatMap(({ periods }) => periods.map((each) => each[2])))).toEqual(
      new Set(['leader', 'follower']),
    );
    expect(moments.map(({ text }) => text)).toEqual([
      expect.stringContaining('node1 is the leader'),
      expect.stringContaining('host lost contact'),
      expect.stringContaining('unknown whether writes'),
      expect.stringContaining('host lost contact'),
      expect.stringContaining('unknown whether writes'),
      expect.stringContaining('ends. The state of node1, node2 and node3 is unknown.'),
    ]);
  });

  it('shows a crash that a peer reports at once, and lists it only once', async () => {
    const { poll, listEvents } = watch(TUNNEL, obstacle);
    await poll();
    expect(await poll({ deadId: '3' })).toBe('node1 leader, node2 follower, node3 down');
    await poll({ link: 'refused' });
    await poll({ deadId: '3' });
    expect(listEvents().slice(1)).toEqual(['node3 went down']);
  });
});

it('records no outage before the tunnel was opened', async () => {
  const { poll, buildPage } = watch(TUNNEL, 'refused');
  await poll({ link: 'refused' }, 2);
  await poll({}, 2);
  expect(JSON.stringify(buildPage())).not.toMatch(/down|unavailable/);
});

it('shows only the node as down whose own address refuses', async () => {
  const { poll, listEvents } = watch('http://node-2', 'refused');
  await poll();
  expect(await poll({ link: 'refused' })).toBe('node1 unknown, node2 down, node3 unknown');
  expect(listEvents()).toEqual(['node2 went down']);
});

it('blames no node if a direct link hangs', async () => {
  const { poll, listEvents } = watch('http://node-2');
  await poll();
  expect(await poll({ link: 'unreachable' })).toBe(UNKNOWN);
  await poll();
  expect(await poll({ link: 'unreachable', hangsElsewhere: true })).toContain('node2 unknown');
  expect(listEvents()).toEqual([expect.stringContaining('regained contact')]);
});
