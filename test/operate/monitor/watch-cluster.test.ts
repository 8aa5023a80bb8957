import { expect, it } from 'vitest';
import type { ClusterEvent } from '../../../src/operate/health/overview.ts';
import { watchCluster } from '../../../src/operate/monitor/watch-cluster.ts';
import { HEALTHY } from '../../cli/tui/overviews.ts';

it('keeps the events of another system, and tells an outage once', async () => {
  const [first, ...others] = HEALTHY.nodes;
  const away = first && { ...first, state: 'silent' as const, answeredAtMs: HEALTHY.atMs };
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
    'answers: answers again',
    'answers: does not answer',
    'role: became leader in term 9',
  ]);
});
