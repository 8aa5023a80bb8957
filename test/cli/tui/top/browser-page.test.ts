import { stripVTControlCharacters } from 'node:util';
import { expect, it, vi } from 'vitest';
import { renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { measureText } from '../../../../src/cli/tui/screen/text-width.ts';
import { readStore } from '../../../../src/cli/tui/top/browser-reader.ts';
import type { BrowserResult } from '../../../../src/cli/tui/top/browser-state.ts';
import { reduceTop } from '../../../../src/cli/tui/top/top-reducer.ts';
import { createTopState, findOpenQuery, type TopState } from '../../../../src/cli/tui/top/top-state.ts';
import { renderTopScreen } from '../../../../src/cli/tui/top/top-view.tsx';
import type { RaftClient } from '../../../../src/client/client-types.ts';
import type { Usage, UsageRow } from '../../../../src/client/kv-usage.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { keysFrom } from '../keys-from.ts';
import { HEALTHY } from '../overviews.ts';

const { atMs } = HEALTHY;
const CLUSTER: ClusterOverview = {
  ...HEALTHY,
  store: { machine: 'kv', bytes: 1, bytesMax: 100 },
  upgrade: { level: 6, levelMax: 6, heldBackBy: [] },
};
const START = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true });

const SESSIONS = { name: 'session:', isKey: false, keys: 20_000, bytes: 6_000_000, expiring: 20_000 };
const USERS = { name: 'user/', isKey: false, keys: 30_000, bytes: 3_000_000, expiring: 12 };
const ODD_KEY = { name: `日本語\u001b[31m"${'語'.repeat(30)}`, isKey: true, keys: 1, bytes: 900, expiring: 1 };

function usageOf(rows: readonly UsageRow[], rest: Partial<Usage> = {}) {
  const total = { keys: 51_001, bytes: 10_000_000, expiring: 0 };
  const none = { rows: 0, keys: 0, bytes: 0, expiring: 0 };
  return { usage: { prefix: '', rows, total, rest: none, isComplete: true, ...rest } };
}

const ROOT = usageOf([SESSIONS, USERS, { ...ODD_KEY, expiresAtMs: atMs + 240_000 }], {
  rest: { rows: 1_000, keys: 1_000, bytes: 999_100, expiring: 0 },
});

/** A text is typed, and anything else is the answer of the store. */
function play(steps: readonly (string | Omit<BrowserResult, 'atMs'>)[], start = START, overview = CLUSTER): TopState {
  return steps
    .flatMap<Parameters<typeof reduceTop>[1]>((step) =>
      typeof step === 'string'
        ? keysFrom(step).map((key) => ({ type: 'key', key }))
        : { type: 'store-read', result: { ...step, atMs } },
    )
    .reduce((state, event) => reduceTop(state, event, overview), start);
}

function show(state: TopState, overview = CLUSTER): string {
  const rows = renderRows(renderTopScreen(state, overview), state.size.columns).map(stripVTControlCharacters);
  expect(rows).toHaveLength(state.size.rows);
  for (const row of rows.slice(0, -1)) expect(measureText(row)).toBe(state.size.columns);
  return rows
    .filter((row) => !/^│ +│$/.test(row))
    .join('\n')
    .replace(/\d\d:\d\d:\d\d/, 'HH:MM:SS');
}

const holder = { owner: 'web-1:811', lease: 8, slot: 1, token: 8, sinceMs: atMs - 240_000 };
const LOCKS = [
  { name: 'builds', slots: 3, holders: [{ ...holder, lease: 7 }], waiting: 0 },
  {
    name: 'deploy',
    slots: 1,
    holders: [holder],
    waiting: 3,
    waiters: [{ owner: '安\n', lease: 9, sinceMs: atMs - 9_000 }],
  },
  { name: 'scheduler', slots: 1, holders: [{ ...holder, lease: 6 }], waiting: 1 },
];

it.each([
  { columns: 80, rows: 24 },
  { columns: 40, rows: 10 },
])('fits the keys and the locks into $columns by $rows', (size) => {
  expect(show(play(['d', ROOT], { ...START, size }))).toMatchSnapshot();
  expect(show(play(['L', { locks: LOCKS }], { ...START, size }))).toMatchSnapshot();
});

it('draws partial results, and keeps a chosen row while they change order', () => {
  const counting = play(['d', usageOf([USERS], { isComplete: false })]);
  expect(show(counting)).toMatch(/> user\/.*so far, counting/s);
  expect(show(play([ROOT], counting))).toContain('> session:');
  expect(show(play(['j', ROOT], counting))).toContain('> user/');
});

it('returns to the same row and filter without counting again', () => {
  const opened = play(['d', ROOT, '/user\r\r']);
  expect(findOpenQuery(opened, CLUSTER)).toEqual({ type: 'keys', name: 'user/' });
  const back = play(['q'], opened);
  expect(show(back)).toMatch(/Filter "user".*> user\/.*Enter open/s);
  expect(findOpenQuery(back, CLUSTER)).toBeUndefined();
  expect(findOpenQuery(play(['r'], back), CLUSTER)).toEqual({ type: 'keys', name: '' });
});

it('opens a typed prefix that is not among the rows', () => {
  expect(findOpenQuery(play(['d', ROOT, '/tiny\r\r']), CLUSTER)).toEqual({ type: 'keys', name: 'tiny' });
  // The first of these is inside a listed name, and the second begins one.
  expect(findOpenQuery(play(['d', ROOT, '/ser/\r\r']), CLUSTER)).toEqual({ type: 'keys', name: 'ser/' });
  expect(findOpenQuery(play(['d', ROOT, '/use\rj\r']), CLUSTER)).toEqual({ type: 'keys', name: 'use' });
});

it('sorts, and scrolls to the selected row', () => {
  expect(show(play(['d', ROOT, 's']))).toMatch(/sorted by keys.*> user\/.*session:/s);
  const many = usageOf(Array.from({ length: 50 }, (_, i) => ({ ...USERS, name: `p${i}/` })));
  expect(show(play(['d', many, 'Gk']))).toMatch(/31-50 of 50.*> p48\/.*p49\//s);
});

it('asks for a value only at Enter, and escapes it', () => {
  const selected = play(['d', ROOT, 'jj']);
  expect(findOpenQuery(selected, CLUSTER)).toBeUndefined();
  expect(findOpenQuery(play(['\r'], selected), CLUSTER)).toEqual({ type: 'value', name: ODD_KEY.name });
  const item = { value: `a\u001b[2Jb\n${'語'.repeat(2_000)}end`, index: 7 };
  expect(show(play(['\r', { item }], selected))).toMatch(/│ a\.\[2Jb .*written at index 7/s);
  expect(show(play(['\r', { item }, 'G'], selected))).toContain('語end');
  expect(show(play(['\r', { item: undefined }], selected))).toContain('This key was deleted');
});

it('opens the log at the selected prefix, key or lock, and reads nothing meanwhile', () => {
  expect(play(['d', ROOT, 'i'])).toMatchObject({ exitReason: 'inspect', logFilter: 'key.startsWith("session:")' });
  expect(play(['d', ROOT, 'jji']).logFilter).toBe(`key == ${JSON.stringify(ODD_KEY.name)}`);
  const atLock = play(['L', { locks: LOCKS }, 'ji']);
  expect(atLock.logFilter).toBe('key == "deploy"');
  expect(findOpenQuery(atLock, CLUSTER)).toBeUndefined();
});

it.each(['d', 'L'])('ignores the keys that act on a node after %s, and reads nothing once closed', (page) => {
  for (const key of 'SRKT') {
    expect(play([page, key]).pendingAction).toBeUndefined();
    expect(play([page, ROOT, `${key}y`]).runningActions).toEqual([]);
  }
  expect(findOpenQuery(play([page, 'q']), CLUSTER)).toBeUndefined();
});

it.each<[string, Partial<TopState>, Partial<ClusterOverview>]>([
  ['of etcd', { canOpenLogs: false }, { system: { title: 'etcd' } as never }],
  ['A recording', { canOpenLogs: false }, {}],
  ['needs feature level 6', {}, { upgrade: { level: 5, levelMax: 6, heldBackBy: [] } }],
])('says why it is empty, without a request: %s', (sentence, state, changes) => {
  const overview = { ...CLUSTER, ...changes };
  const opened = play(['di'], { ...START, ...state }, overview);
  expect(show(opened, overview)).toContain(sentence);
  expect(opened.exitReason).toBeUndefined();
  expect(findOpenQuery(opened, overview)).toBeUndefined();
});

it('stops reading, and closes its client, when it is cancelled', async () => {
  const cancel = new AbortController();
  const client = { locks: vi.fn(async () => []), close: vi.fn(), [Symbol.dispose]() {} };
  const options = { signal: cancel.signal, intervalMs: 0 };
  let count = 0;
  await readStore(client as unknown as RaftClient, { type: 'locks', name: '' }, options, () => {
    if (++count === 2) cancel.abort();
  });
  expect(client.locks).toHaveBeenCalledTimes(2);
  expect(client.close).toHaveBeenCalled();
});
