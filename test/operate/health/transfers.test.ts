// A planned leadership transfer is neither a failure nor a sign of frequent elections.

import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { reconstructPeriods } from '../../../src/operate/monitor/timeline/timeline.ts';
import type { Role } from '../../../src/raft/core/effects.ts';
import { nodeId, term } from '../../../src/raft/model/brands.ts';
import type { ServiceEvent, TransferAttempt } from '../../../src/raft/stats.ts';
import { statsWith, threeNodes } from './reports.ts';

const NOW_MS = statsWith().atMs;

/** `overtaken`: the leader transfers to node3, but another node wins. */
type Cause = 'transfer' | 'overtaken' | 'timeout' | 'stalled disk';

interface NodeHistory {
  readonly events: ServiceEvent[];
  readonly transfers: TransferAttempt[];
}

const createHistory = (): NodeHistory => ({ events: [], transfers: [] });

/** Returns the history of each node while node1 and node2 take turns as leader. node1 leads last. */
function buildHistories(causes: readonly Cause[]): Record<string, NodeHistory> {
  const histories: Record<string, NodeHistory> = { 1: createHistory(), 2: createHistory(), 3: createHistory() };
  for (const [i, cause] of ['bootstrap', ...causes].entries()) {
    const [winner, loser] = (causes.length - i) % 2 === 0 ? (['1', '2'] as const) : (['2', '1'] as const);
    const when = { atMs: NOW_MS - 50_000 + 2_000 * i, term: term(i + 1) };
    const addChange = (id: string, previous: Role, role: Role, more = {}) =>
      histories[id]?.events.push({ type: 'role', ...when, previous, role, reason: 'why', ...more });
    if (cause !== 'bootstrap') addChange(loser, 'leader', 'follower', cause === 'stalled disk' ? { term: i } : {});
    if (cause === 'transfer') histories[loser]?.transfers.push({ term: when.term, target: nodeId(winner) });
    if (cause === 'overtaken') histories[loser]?.transfers.push({ term: when.term, target: nodeId('3') });
    addChange(winner, cause === 'transfer' || cause === 'stalled disk' ? 'follower' : 'pre-candidate', 'candidate');
    addChange(winner, 'candidate', 'leader');
    for (const { events } of Object.values(histories))
      events.push({ type: 'leader', ...when, atMs: when.atMs + 500, leaderId: nodeId(winner) });
  }
  return histories;
}

/** Returns the overview after the leader changes. The node `restartedId` has lost its events. */
function buildOverviewAfter(causes: readonly Cause[], restartedId?: string) {
  const reports = Object.entries(buildHistories(causes)).map(([id, history]) => [
    id,
    { stats: id === restartedId ? createHistory() : history },
  ]);
  const observation = buildObservation(threeNodes(Object.fromEntries(reports)), { knownNodes: [] }, NOW_MS);
  return buildOverview(observation, { isLocal: false });
}

const repeat = (cause: Cause, count: number) => Array.from({ length: count }, () => cause);

it.each([
  ['transfer', undefined, 'transferred leadership to node1', false],
  ['transfer', '1', 'transferred leadership to node1', false],
  ['overtaken', undefined, 'stepped down: why', true],
  ['timeout', undefined, 'stepped down: why', true],
  ['stalled disk', undefined, 'stepped down: why', true],
] as const)('after %s and a restart of %s, the old leader %s', (cause, restartedId, message, hasLostContact) => {
  const overview = buildOverviewAfter([cause], restartedId);

  expect(overview.events.find(({ node }) => node === 'node2')?.message).toBe(message);
  const periods = overview.nodes.flatMap((node) => reconstructPeriods(node, overview));
  expect(periods.some(({ phase }) => phase === 'no-contact')).toBe(hasLostContact);
});

// The counts include the first election.
it.each([
  ['transfers', repeat('transfer', 12), undefined, undefined],
  ['transfers, half of them by a node that has restarted', repeat('transfer', 12), '2', undefined],
  ['timeouts', repeat('timeout', 4), undefined, 5],
  ['timeouts, half of them of a node that has restarted', repeat('timeout', 4), '2', 5],
  ['transfers that another node wins', repeat('overtaken', 4), undefined, 5],
  ['handovers by leaders whose disks stall', repeat('stalled disk', 4), undefined, 5],
  ['timeouts among transfers', [...repeat('transfer', 3), ...repeat('timeout', 5), 'transfer'], undefined, 6],
] as const)('counts the unplanned leader changes after %s', (_, causes, restartedId, count) => {
  const { problems } = buildOverviewAfter(causes, restartedId);

  const message = problems.find(({ code }) => code === 'frequent-elections')?.message;
  expect(message).toBe(count && `The leader changed ${count} times in the last minute.`);
});
