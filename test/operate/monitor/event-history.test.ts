import { expect, it } from 'vitest';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../../src/operate/health/overview.ts';
import { ClusterEventHistory } from '../../../src/operate/monitor/event-history.ts';
import { HEALTHY } from '../../cli/tui/overviews.ts';

const START_MS = HEALTHY.atMs;

function at(second: number, events: readonly ClusterEvent[], node3: Partial<NodeOverview> = {}): ClusterOverview {
  const nodes = HEALTHY.nodes.map((node) => (node.name === 'node3' ? { ...node, ...node3 } : node));
  return { ...HEALTHY, atMs: START_MS + 1000 * second, events, nodes };
}

function elected(second: number, term: number): ClusterEvent {
  const message = `became leader in term ${term}`;
  return { atMs: START_MS + 1000 * second, node: 'node1', type: 'role', message, term };
}

/** An event as `SECOND NODE MESSAGE`. */
function told(events: readonly ClusterEvent[]): readonly string[] {
  return events.map(({ atMs, node, message }) => `${(atMs - START_MS) / 1000} ${node} ${message}`);
}

it('an election keeps its first time when the nodes that saw it have restarted, and is not forgotten', () => {
  const seen = new ClusterEventHistory();
  seen.update(at(0, [elected(-20, 3)]));

  expect(told(seen.update(at(1, [elected(0, 3)])))).toEqual(['-20 node1 became leader in term 3']);
  expect(told(seen.update(at(2, [])))).toEqual(['-20 node1 became leader in term 3']);
});

it('tells when a node stopped to answer, and why as soon as that is known', () => {
  const seen = new ClusterEventHistory();
  const last = { lastContactMs: null, answeredAtMs: START_MS + 500 };
  seen.update(at(0, []));

  expect(told(seen.update(at(1, [], { ...last, state: 'silent' })))).toEqual(['0.5 node3 stopped responding']);
  expect(told(seen.update(at(2, [], { ...last, state: 'stopped' })))).toEqual(['0.5 node3 went down']);
  expect(told(seen.update(at(9, [])))).toEqual(['0.5 node3 went down']);
  seen.update(at(20, [], { ...last, answeredAtMs: START_MS + 19_000, state: 'unreachable' }));
  expect(told(seen.update(at(30, [])))).toEqual([
    '30 node3 is responding again',
    '19 node3 stopped responding',
    '0.5 node3 went down',
  ]);
});

it('dates a failure at the last answer, even if only the previous poll shows it', () => {
  const seen = new ClusterEventHistory();
  seen.update(at(1, [], { answeredAtMs: START_MS + 500 }));

  const events = seen.update(at(3, [], { state: 'stopped', lastContactMs: null, answeredAtMs: null }));

  expect(told(events)).toEqual(['0.5 node3 went down']);
});

it('gives each event the state that the node entered', () => {
  const seen = new ClusterEventHistory();
  seen.update(at(0, []));
  seen.update(at(1, [], { state: 'silent' }));

  expect(seen.update(at(9, [])).map(({ state }) => state)).toEqual(['running', 'silent']);
});

it('names the command that killed a node, even if it is recorded after the exit', () => {
  const seen = new ClusterEventHistory();
  const down = { state: 'stopped', lastContactMs: null, answeredAtMs: START_MS + 500 } as const;
  const killed = { ...down, stopCause: 'was killed with raft top' };
  seen.update(at(0, []));
  seen.update(at(1, [], down));
  seen.update(at(2, [], killed));

  expect(told(seen.update(at(3, [], killed)))).toEqual(['0.5 node3 was killed with raft top']);
});

it('corrects a cause that was left from the previous run', () => {
  const seen = new ClusterEventHistory();
  const down = { state: 'stopped', lastContactMs: null, answeredAtMs: START_MS + 500 } as const;
  seen.update(at(0, []));
  seen.update(at(1, [], { ...down, stopCause: 'was stopped with raft top' }));

  const events = seen.update(at(2, [], { ...down, stopCause: 'was killed with raft top' }));

  expect(told(events)).toEqual(['0.5 node3 was killed with raft top']);
});

it('lists a configuration once, with the best text that it has had', () => {
  const seen = new ClusterEventHistory();
  const event = { atMs: START_MS, type: 'configuration', index: 7, message: 'became a voter' } as const;
  seen.update(at(0, [{ ...event, node: '127.0.0.1:7603' }]));
  seen.update(at(1, [{ ...event, node: 'node4' }]));

  expect(told(seen.update(at(2, [{ ...event, node: '', message: 'voters are node4' }])))).toEqual([
    '0 node4 became a voter',
  ]);
});

it('lists a step-down once, although only a later poll shows that it was a transfer', () => {
  const seen = new ClusterEventHistory();
  const event = { atMs: START_MS, node: 'node2', type: 'role', message: 'stepped down' } as const;
  seen.update(at(0, [event]));
  const transfer = { ...event, message: 'transferred leadership', isTransfer: true };

  expect(told(seen.update(at(1, [transfer])))).toEqual(['0 node2 transferred leadership']);
});

it.each([
  ['stopped', 1_000, ['-1 node3 went down']],
  ['stopped', undefined, []],
  ['unreachable', 5_000, ['-5 node3 stopped responding']],
  ['unreachable', 100, []],
] as const)('a node that is %s from the start, and was heard %s ms earlier, has the events %j', (state, agoMs, all) => {
  const heard = agoMs === undefined ? {} : { lastHeardAtMs: START_MS - agoMs };
  const node3 = { state, answeredAtMs: null, lastContactMs: null, ...heard };
  const seen = new ClusterEventHistory();
  seen.update(at(0, [], node3));

  expect(told(seen.update(at(1, [], node3)))).toEqual(all);
});

it('lists the outage before a restart once, whether or not a poll saw it', () => {
  const started = { atMs: START_MS, node: 'node3', type: 'started', message: 'started', awayMs: 5_000 } as const;
  const [late, early] = [new ClusterEventHistory(), new ClusterEventHistory()];
  late.update(at(1, [{ ...started, awayMs: 5_001 }]));
  early.update(
    at(-1, [], { state: 'stopped', answeredAtMs: null, lastContactMs: null, lastHeardAtMs: START_MS - 5_000 }),
  );

  expect(told(late.update(at(2, [started])))).toEqual(['0 node3 started', '-5.001 node3 stopped responding']);
  expect(told(early.update(at(2, [started])))).toEqual(['0 node3 started', '-5 node3 went down']);
});

it('does not report that a removed node went down', () => {
  const seen = new ClusterEventHistory();
  seen.update(at(0, [], { part: 'removed' }));

  expect(seen.update(at(1, [], { part: 'removed', state: 'stopped' }))).toEqual([]);
});
