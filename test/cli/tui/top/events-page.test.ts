import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { toPlainText } from '../../../../src/cli/tui/screen/line.ts';
import { buildEventsPage } from '../../../../src/cli/tui/top/events-page.ts';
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
  expect(showOutages(overviews.slice(0, pausedAt + 3))).toMatch(/^Outage: no writes for about 0\.[34] s/);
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
    'Outage: no writes for about 0.4 s\n├ event before: node2 went down\n╰ new leader: node1, in term 3',
  );
  expect(show(buildEvent(5_200, 'node1', { leaderlessMs: 200 }))).toContain('at least 0.2 s');
  expect(show(buildEvent(30_000, 'node1', { leaderlessMs: 200 }))).toBe('');
  expect(show(buildEvent(30_000, 'node3', {}))).toBe('');
  expect(show(buildEvent(5_010, 'node2', { isTransfer: true }))).toBe('');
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
