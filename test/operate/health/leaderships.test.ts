import { expect, it } from 'vitest';
import { listLeaderships } from '../../../src/operate/health/leaderships.ts';
import type { ClusterEvent } from '../../../src/operate/health/overview.ts';

it('does not end a term when the previous leader learns late that it was replaced', () => {
  const events: readonly ClusterEvent[] = [
    { atMs: 30, node: 'node1', type: 'role', message: 'stepped down' },
    { atMs: 20, node: 'node2', type: 'role', message: 'became leader', term: 2 },
    { atMs: 10, node: 'node1', type: 'role', message: 'became leader', term: 1 },
  ];

  expect(listLeaderships({ atMs: 40, events })).toEqual([
    { node: 'node1', term: 1, fromMs: 10, toMs: 20 },
    { node: 'node2', term: 2, fromMs: 20, toMs: 40 },
  ]);
});
