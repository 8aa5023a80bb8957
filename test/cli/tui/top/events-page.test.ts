import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { toPlainText } from '../../../../src/cli/tui/screen/line.ts';
import { buildEventsPage, renderLatestOutage } from '../../../../src/cli/tui/top/events-page.ts';
import { reduceTop } from '../../../../src/cli/tui/top/top-reducer.ts';
import { createTopState } from '../../../../src/cli/tui/top/top-state.ts';
import type { ClusterEvent, ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { OutageLog } from '../../../../src/operate/recording/outage-log.ts';
import { readRecording } from '../../../../src/operate/recording/read-recording.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { keysFrom } from '../keys-from.ts';
import { HEALTHY, MAJORITY_LOST } from '../overviews.ts';

const FIXTURES = join(import.meta.dirname, '../../../fixtures/recording');
const STATE = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true });

/** Returns the outages on the page after the last poll, without times of day. */
function showOutages(polls: readonly ClusterOverview[], intervalMs = 1_000): string {
  const outageLog = new OutageLog(intervalMs);
  for (const poll of polls) outageLog.add(poll);
  const { lines } = buildEventsPage({ ...STATE, outageLog, filter: 'outage' }, polls.at(-1) ?? HEALTHY);
  return lines.map((each) => toPlainText(each.slice(1)).replace(/, from .*/, '')).join('\n');
}

function readFixture(name: string) {
  const path = join(temporaryDirectory(), 'recording');
  writeFileSync(path, gunzipSync(readFileSync(join(FIXTURES, name))));
  return readRecording(path);
}

function buildEvent(agoMs: number, node: string, rest: Partial<ClusterEvent>): ClusterEvent {
  return { atMs: HEALTHY.atMs - agoMs, node, type: 'role', message: 'lost contact', ...rest };
}

it.each(readdirSync(FIXTURES).filter((name) => name.endsWith('.gz')))('lists the outages of %s', async (name) => {
  const { header, overviews } = await readFixture(name);
  expect(showOutages(overviews, header.intervalMs)).toMatchSnapshot();
  const replay = new OutageLog(header.intervalMs, overviews);
  for (const overview of overviews)
    for (const { toMs } of replay.read(overview).outages) expect(toMs).toBeLessThanOrEqual(overview.atMs);
});

it('lists the outage of a leader that is still paused, although each poll waits for it', async () => {
  const { overviews } = await readFixture('leader-paused.ndjson.gz');
  const pausedAt = overviews.findIndex(({ nodes }) => nodes.some(({ state }) => state === 'paused'));
  expect(showOutages(overviews.slice(0, pausedAt + 3))).toMatch(
    /^Outage: no writes for about (2[5-9]|3\d|4[0-4])\d ms/,
  );
});

it('finds an outage from before the first poll only if the events show one', () => {
  const show = (...events: ClusterEvent[]) =>
    showOutages([
      {
        ...HEALTHY,
        events: [buildEvent(5_000, 'node1', { term: 3 }), ...events, buildEvent(60_000, 'node2', { term: 2 })],
      },
    ]);
  expect(show(buildEvent(5_400, 'node2', { type: 'answers', message: 'went down' }))).toBe(
    'Outage: no writes for about 400 ms\n├ event before: node2 went down\n╰ new leader: node1, in term 3',
  );
  expect(show(buildEvent(5_200, 'node1', { leaderlessMs: 200 }))).toContain(
    'no leader for an unknown time (5 s ago)\n├ event before: none seen',
  );
  expect(show(buildEvent(30_000, 'node1', { leaderlessMs: 200 }))).toBe('');
  expect(show(buildEvent(25_000, 'node1', { leaderlessMs: 20_000 }))).toContain('at least 20 s');
  expect(show(buildEvent(30_000, 'node3', {}))).toBe('');
  expect(show(buildEvent(5_010, 'node2', { isTransfer: true }))).toBe('');
});

describe('a gap that the new leader reports', () => {
  const elect = (agoMs: number, lengthMs: number | null) =>
    buildEvent(agoMs, 'node1', { term: 3, gap: { lengthMs, toMs: HEALTHY.atMs - agoMs } });
  const cut = buildEvent(12_300, '', { type: 'fault', message: 'node2 is cut off' });
  const lateLoss = buildEvent(5_100, 'node1', { leaderlessMs: 100 });
  const showAfterwards = (...events: ClusterEvent[]) => showOutages([{ ...HEALTHY, events }]);
  /** Polls that see refused writes from `fromAgoMs` until the election five seconds ago. */
  const showLive = (fromAgoMs: number, ...events: ClusterEvent[]) =>
    showOutages(
      Array.from({ length: 31 }, (_, i) => {
        const atMs = HEALTHY.atMs - (30 - i) * 1_000;
        const isRefused = atMs >= HEALTHY.atMs - fromAgoMs && atMs < HEALTHY.atMs - 5_000;
        const writes = isRefused && ({ writes: 'refused', canWrite: false } as const);
        return { ...HEALTHY, ...writes, atMs, events: events.filter((event) => event.atMs <= atMs) };
      }),
    );

  it('is the same in a top that was open, and in one that was opened afterwards', () => {
    const events = [elect(5_000, 7_500), lateLoss, cut];
    const expected =
      'Outage: no leader for 7.5 s\n├ event before: Fault: node2 is cut off\n╰ new leader: node1, in term 3';
    expect([showAfterwards(...events), showLive(13_000, ...events)]).toEqual([expected, expected]);
  });

  it('leaves a short outage alone that the polls saw at another time', () => {
    const earlier = [
      buildEvent(50_000, 'node2', { term: 2 }),
      buildEvent(50_400, 'node3', { type: 'answers', message: 'went down' }),
      buildEvent(60_000, 'node3', { term: 1 }),
    ];
    expect(showAfterwards(elect(5_000, 7_500), ...earlier).match(/^Outage.*/gm)).toEqual([
      'Outage: no leader for 7.5 s',
      'Outage: no writes for about 400 ms',
    ]);
  });

  it('is an outage after a crash, however short it is', () => {
    const kill = buildEvent(5_040, 'node3', { type: 'answers', message: 'went down' });
    const events = [{ ...elect(5_000, 45), isUnplanned: true as const }, kill];
    const expected = 'Outage: no leader for 45 ms\n├ event before: node3 went down\n╰ new leader: node1, in term 3';
    expect([showAfterwards(...events), showLive(0, ...events)]).toEqual([expected, expected]);
    const overview = { ...HEALTHY, events };
    const latest = renderLatestOutage({ ...STATE, outageLog: new OutageLog(1_000, [overview]) }, overview);
    expect(toPlainText(latest)).toBe('Last outage 5 s ago: no leader for 45 ms');
  });

  it('is not blamed on its own end, however short it is', () => {
    const kill = buildEvent(5_100, 'node3', { type: 'answers', message: 'went down' });
    const restart = buildEvent(5_200, 'node2', { type: 'started', awayMs: 7_300 });
    for (const lengthMs of [7_500, 400])
      expect(showAfterwards(elect(5_000, lengthMs), lateLoss, kill, restart)).toContain('event before: none seen');
  });

  it.each([
    [{ type: 'started', message: 'started' }, 'the old leader asked a successor to take over'],
    [
      { type: 'answers', message: 'stopped responding', state: 'silent' },
      'the old leader asked a successor to take over',
    ],
    [{ type: 'answers', message: 'was stopped', state: 'stopped' }, 'event before: node2 was stopped'],
    [{ message: 'transferred', isTransfer: true }, 'event before: node2 transferred'],
    [{ type: 'configuration', message: 'was removed' }, 'event before: node2 was removed'],
  ] as const)('explains a hand-over after %j', (before, cause) => {
    const events = [{ ...elect(5_000, 200), isHandOver: true as const }, buildEvent(5_210, 'node2', before)];
    const { lines } = buildEventsPage({ ...STATE, filter: 'hand-over' }, { ...HEALTHY, events });
    expect(toPlainText(lines[1] ?? []).trim()).toBe(`├ ${cause}`);
  });

  it('hides neither writes that stopped long before it, nor what the polls saw of an unknown one', () => {
    expect(showLive(20_000, elect(5_000, 20))).toMatch(/^Outage: no writes for about 15 s\n.*\n.*term 3$/);
    expect(showLive(20_000, elect(5_000, null))).toMatch(/^Outage: no writes for about 15 s\n.*\n.*term 3$/);
    expect(showAfterwards(elect(5_000, null), lateLoss)).toMatch(
      /^Outage: no leader for an unknown time \(5 s ago\)\n.*\n.*term 3$/,
    );
    expect(showAfterwards(elect(5_000, 20))).toBe('');
  });
});

it('keeps a lasting outage in one piece, and invents none, when old polls are dropped', () => {
  const repeat = (poll: ClusterOverview) =>
    Array.from({ length: 301 }, (_, i) => ({ ...poll, events: [], atMs: poll.atMs + i * 1_000 }));
  expect(showOutages(repeat(MAJORITY_LOST))).toMatch(
    /^Outage, ongoing: no writes for at least 5 min.*\n.*\n.*none yet$/,
  );
  expect(showOutages(repeat(HEALTHY))).toBe('');
});

it('has the early events of a recording that has more than a page can hold', () => {
  const polls = Array.from({ length: 1_200 }, (_, i) => ({
    ...HEALTHY,
    atMs: HEALTHY.atMs + i * 1_000,
    events: [buildEvent(-i * 1_000, 'node2', { type: 'other' })],
  }));
  expect(new OutageLog(1_000, polls).read(polls[99] ?? HEALTHY).events).toHaveLength(100);
});

it('scrolls and filters, and acts on no node', () => {
  const overview = { ...HEALTHY, events: Array.from({ length: 30 }, (_, i) => buildEvent(i, `node${i}`, {})) };
  const press = (keys: string) =>
    keysFrom(keys).reduce((state, key) => reduceTop(state, { type: 'key', key }, overview), STATE);
  expect(press('eGK')).toMatchObject({ page: { type: 'events', top: 9 }, pendingAction: undefined });
  expect(buildEventsPage(press('eG/node29'), overview).lines).toHaveLength(1);
  expect(press('ee').page).toBeUndefined();
});
