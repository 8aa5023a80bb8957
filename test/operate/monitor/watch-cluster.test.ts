import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NodeProbe } from '../../../src/client/node-probe.ts';
import type { ClusterEvent, ClusterOverview } from '../../../src/operate/health/overview.ts';
import { observeCluster, watchCluster } from '../../../src/operate/monitor/watch-cluster.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { member } from '../../cli/statuses.ts';
import { HEALTHY } from '../../cli/tui/overviews.ts';
import { threeNodes } from '../health/reports.ts';

it('keeps the names of dead nodes, also of one that the user gave by another address', async () => {
  let downUrls: readonly string[] = [];
  const probe = vi.spyOn(NodeProbe.prototype, 'fetchReport').mockImplementation(async (address) => {
    const url = address.replace('localhost', 'node-2');
    const response = threeNodes().find((each) => each.url === url)?.response;
    return response?.type === 'report' && !downUrls.includes(url) ? response : { type: 'refused', reason: '' };
  });
  const relay = vi.spyOn(NodeProbe.prototype, 'fetchReportVia').mockResolvedValue(undefined);
  onTestFinished(() => {
    probe.mockRestore();
    relay.mockRestore();
  });
  const overviews = watchCluster({
    servers: ['http://localhost'],
    localCluster: undefined,
    credentials: undefined,
    intervalMs: 1,
  });
  const poll = async () =>
    ((await overviews.next()).value as ClusterOverview).nodes.map(({ name, state }) => `${name} ${state}`);

  expect(await poll()).toEqual(['node1 running', 'node2 running', 'node3 running']);
  downUrls = ['http://node-2'];
  expect(await poll()).toEqual(['node1 running', 'node2 stopped', 'node3 running']);
  downUrls = threeNodes().map(({ url }) => url);
  await poll();
  expect(await poll()).toEqual(['node1 stopped', 'node2 stopped', 'node3 stopped']);
  downUrls = ['http://node-2'];
  expect(await poll()).toEqual(['node1 running', 'node2 stopped', 'node3 running']);
  await overviews.return(undefined);
});

it('revives no removed node when its successor at the same address goes down', async () => {
  let [thirdId, isThirdUp] = ['3', true];
  const probe = vi.spyOn(NodeProbe.prototype, 'fetchReport').mockImplementation(async (url) => {
    const members = [member('1'), member('2'), member(thirdId, { url: 'http://node-3' })];
    const status = { members };
    const results = threeNodes({ 1: { status }, 2: { status }, 3: { status: { members, id: nodeId(thirdId) } } });
    const response = results.find((each) => each.url === url)?.response;
    const isUp = isThirdUp || url !== 'http://node-3';
    return response?.type === 'report' && isUp ? response : { type: 'refused', reason: '' };
  });
  const relay = vi.spyOn(NodeProbe.prototype, 'fetchReportVia').mockResolvedValue(undefined);
  onTestFinished(() => {
    probe.mockRestore();
    relay.mockRestore();
  });
  const servers = threeNodes().map(({ url }) => url);
  const overviews = watchCluster({ servers, localCluster: undefined, credentials: undefined, intervalMs: 1 });
  const poll = async () => ((await overviews.next()).value as ClusterOverview).nodes.map(({ id }) => id).sort();

  expect(await poll()).toEqual(['1', '2', '3']);
  thirdId = '4';
  expect(await poll()).toEqual(['1', '2', '4']);
  isThirdUp = false;
  expect(await poll()).toEqual(['1', '2', '4']);
  await overviews.return(undefined);
});

it('waits for slow nodes without a leader, because a late report shows no cut link', async () => {
  const leaderless = { status: { role: 'follower', leaderId: null } } as const;
  const probe = vi.spyOn(NodeProbe.prototype, 'fetchReport').mockImplementation(async (url) => {
    await sleep(450);
    const response = threeNodes({ 1: leaderless }).find((each) => each.url === url)?.response;
    return response?.type === 'report' ? response : { type: 'refused', reason: '' };
  });
  const relay = vi.spyOn(NodeProbe.prototype, 'fetchReportVia').mockResolvedValue(undefined);
  onTestFinished(() => {
    probe.mockRestore();
    relay.mockRestore();
  });
  const servers = threeNodes().map(({ url }) => url);
  const { nodes } = await observeCluster({ servers, localCluster: undefined, credentials: undefined });

  expect(nodes.map(({ isLate }) => isLate)).toEqual([false, false, false]);
});

it('keeps the events of another system, and tells an outage once', async () => {
  const [first, ...others] = HEALTHY.nodes;
  const away = first && { ...first, state: 'silent' as const, reachable: false, answeredAtMs: HEALTHY.atMs };
  const elected = {
    atMs: HEALTHY.atMs,
    node: 'node2',
    type: 'role',
    message: 'became leader in term 9',
  } as const;
  const looks = [
    { nodes: HEALTHY.nodes, events: [{ ...elected, term: 9 }] },
    { nodes: away === undefined ? [] : [away, ...others], events: [] },
    { nodes: HEALTHY.nodes, events: [] },
  ];
  let count = 0;
  const foreignPoller = {
    poll: async () => ({ ...HEALTHY, ...looks[count], atMs: HEALTHY.atMs + 10_000 * count++ }),
    close: () => {},
  };
  const found = { servers: [], localCluster: undefined, credentials: undefined, foreignPoller, intervalMs: 1 };
  let events: readonly ClusterEvent[] = [];
  for await (const overview of watchCluster(found)) {
    events = overview.events;
    if (count === looks.length) break;
  }
  expect(events.map(({ type, message }) => `${type}: ${message}`)).toEqual([
    'answers: is responding again',
    'answers: stopped responding',
    'role: became leader in term 9',
  ]);
});
