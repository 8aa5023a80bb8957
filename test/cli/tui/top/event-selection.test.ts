import { expect, it } from 'vitest';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { findFullestLog } from '../../../../src/cli/tui/top/node-order.ts';
import { reduceTop } from '../../../../src/cli/tui/top/top-reducer.ts';
import { createTopState, type TopState } from '../../../../src/cli/tui/top/top-state.ts';
import { renderTopScreen } from '../../../../src/cli/tui/top/top-view.tsx';
import type { ClusterEvent, ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { type Outage, OutageLog } from '../../../../src/operate/recording/outage-log.ts';
import { keysFrom } from '../keys-from.ts';
import { HEALTHY, LEADER_DIED } from '../overviews.ts';

const NOW_MS = HEALTHY.atMs;

function buildEvent(agoMs: number, message: string, rest: Partial<ClusterEvent> = {}): ClusterEvent {
  return { atMs: NOW_MS - agoMs, node: 'node1', type: 'other', message, ...rest };
}

const listNoise = (agoMs: number, length: number) =>
  Array.from({ length }, (_, i) => buildEvent(agoMs + i, `noise ${agoMs + i}.`));

const CHANGE = buildEvent(1_000, 'was removed', { type: 'configuration', index: 70 });
const ELECTION = buildEvent(5_000, 'won 3', { type: 'role', term: 3 });
const EVENTS = [CHANGE, ELECTION, ...listNoise(9_000, 30), buildEvent(60_000, 'won 2', { type: 'role', term: 2 })];
const OUTAGE: Outage = {
  fromMs: NOW_MS - 8_000,
  toMs: NOW_MS - 4_900,
  accuracy: 'estimate',
  isOngoing: false,
  eventBefore: undefined,
  election: ELECTION,
};

/** `raft top` with given outages, so that these tests do not depend on how outages are measured. */
class Screen {
  state: TopState;
  overview = HEALTHY;

  constructor(outages: readonly Outage[], { columns = 80, rows = 24, canOpenLogs = true } = {}) {
    this.state = createTopState({ columns, rows }, { canChangeCluster: false, canOpenLogs });
    this.poll(outages, EVENTS);
  }

  poll(outages: readonly Outage[], events: readonly ClusterEvent[]): void {
    const outageLog = Object.assign(new OutageLog(1_000), { read: () => ({ events, outages, unknownSpans: [] }) });
    this.state = { ...this.state, outageLog };
  }

  press(keys: string): this {
    for (const key of keysFrom(keys)) this.state = reduceTop(this.state, { type: 'key', key }, this.overview);
    return this;
  }

  get text(): string {
    return renderRows(renderTopScreen(this.state, this.overview), this.state.size.columns).join('\n');
  }

  get selected(): string | undefined {
    return /^│ > (.*)/m.exec(this.text)?.[1];
  }
}

it.each([
  ['the latest outage', '', { by: 'term', value: 3n }],
  ['a change of members', 'k', { by: 'index', value: 70n }],
  ['an election', 'j', { by: 'term', value: 3n }],
  ['the oldest row', 'G', { by: 'term', value: 2n }],
  ['a row that a filter leaves', '/won 2<enter>', { by: 'term', value: 2n }],
])('opens the log at %s, and keeps the row', (_, keys, logTarget) => {
  const screen = new Screen([OUTAGE]).press(`e${keys}`);
  const before = screen.text;
  expect(screen.press('<enter>').state).toMatchObject({ exitReason: 'inspect', logTarget });
  expect(screen.text).toBe(before);
});

it('opens the end of the log for an ongoing outage', () => {
  const screen = new Screen([{ ...OUTAGE, toMs: NOW_MS, isOngoing: true, election: undefined }]);
  expect(screen.press('e<enter>').state).toMatchObject({ exitReason: 'inspect', logTarget: 'end' });
});

it.each([
  ['No election seen, so no entry to open.', new Screen([{ ...OUTAGE, election: undefined }]), ''],
  ['A recording has no log entries.', new Screen([OUTAGE], { canOpenLogs: false }), ''],
  ['No row in view has a log entry.', new Screen([OUTAGE]), '/noise<enter>'],
])('says "%s"', (sentence, screen, keys) => {
  expect(screen.press(`e${keys}<enter>`).text).toContain(sentence);
  expect(screen.state.exitReason).toBeUndefined();
});

it.each([
  ['', 'Outage'],
  ['j', 'won 3'],
])('keeps the selection after "e%s" in view when rows arrive and the outage is revised', (keys, text) => {
  const screen = new Screen([OUTAGE]).press(`e${keys}`);
  const newer = { ...OUTAGE, fromMs: NOW_MS - 500, toMs: NOW_MS, election: undefined };
  screen.poll([{ ...OUTAGE, fromMs: OUTAGE.fromMs - 200 }, newer], [...listNoise(100, 40), ...EVENTS]);
  expect(screen.selected).toContain(text);
  expect(screen.press('<enter>').state.logTarget).toEqual({ by: 'term', value: 3n });
});

it.each([
  ['g', 'j', 'won 2'],
  ['G', 'k', 'was removed'],
])('passes every line from %s with %s on the smallest screen', (start, step, last) => {
  const screen = new Screen([OUTAGE], { columns: 40, rows: 10 }).press(`e${start}`);
  const seen = [screen.text, ...Array.from({ length: 45 }, () => screen.press(step).text)].join();
  for (const { message } of EVENTS) expect(seen).toContain(message);
  expect(screen.selected).toContain(last);
});

it.each([
  [40, 10],
  [80, 24],
  [200, 60],
])('shows the latest outage on the first page at %ix%i', (columns, rows) => {
  const older = { ...OUTAGE, fromMs: NOW_MS - 70_000, toMs: NOW_MS - 60_000 };
  expect(new Screen([older, OUTAGE], { columns, rows }).text).toContain('Last outage 5 s ago: no writes');
  expect(new Screen([], { columns, rows }).text).not.toContain('Outage');
});

it("reads the leader's log, or else that of the running member that is furthest ahead", () => {
  const change = (overview: ClusterOverview, name: string, rest: object) => ({
    ...overview,
    nodes: overview.nodes.map((node) => (node.name === name ? { ...node, ...rest } : node)),
  });
  expect(findFullestLog({ ...HEALTHY, leader: HEALTHY.nodes[1]?.id ?? null })?.name).toBe('node2');
  const ahead = change(LEADER_DIED, 'node3', { commitIndex: 99_999 });
  expect(findFullestLog(ahead)?.name).toBe('node3');
  expect(findFullestLog(change(ahead, 'node3', { part: 'removed' }))?.name).toBe('node2');
});

it('keeps an outage of unknown length selected when a newer one arrives', () => {
  const unknown: Outage = { ...OUTAGE, fromMs: OUTAGE.toMs, accuracy: 'unknown' };
  const screen = new Screen([unknown]).press('ekj');
  screen.poll([unknown, { ...OUTAGE, fromMs: NOW_MS - 900, toMs: NOW_MS - 500 }], EVENTS);
  expect(screen.selected).toContain('unknown time');
});

it.each([
  ['reported', true],
  ['estimate', true],
  ['lower-bound', false],
] as const)('an outage whose length is %s shows its start: %s', (accuracy, hasStart) => {
  expect(new Screen([{ ...OUTAGE, accuracy }]).press('e').selected?.includes(', from ')).toBe(hasStart);
});
