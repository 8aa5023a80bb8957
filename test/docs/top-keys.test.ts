// The manual lists no keys of `raft top`, and refers to its help instead.

import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import type { Key } from '../../src/cli/tui/screen/keys.ts';
import { buildCurrentPage } from '../../src/cli/tui/top/top-pages.ts';
import { reduceTop } from '../../src/cli/tui/top/top-reducer.ts';
import { ACTIONS_BY_KEY, createTopState } from '../../src/cli/tui/top/top-state.ts';
import { HEALTHY } from '../cli/tui/overviews.ts';

const PRINTABLE = Array.from({ length: 94 }, (_, i) => String.fromCharCode(33 + i));
const KEYS_BY_LABEL: Record<string, Key> = {
  ...Object.fromEntries(PRINTABLE.map((character) => [character, { type: 'text', character }])),
  Space: { type: 'text', character: ' ' },
  '↑': { type: 'up' },
  '↓': { type: 'down' },
  '←': { type: 'left' },
  '→': { type: 'right' },
  PgUp: { type: 'page-up' },
  PgDn: { type: 'page-down' },
  Home: { type: 'home' },
  End: { type: 'end' },
  Enter: { type: 'enter' },
  Esc: { type: 'escape' },
  Backspace: { type: 'backspace' },
  Delete: { type: 'delete' },
};

function isBound(key: Key): boolean {
  // From the middle row and with a filter, every movement and Esc have an effect.
  const initial = createTopState({ columns: 80, rows: 24 }, { canChangeCluster: true });
  const before = { ...initial, selectedUrl: HEALTHY.nodes[1]?.url, filter: 'node' };
  const after = reduceTop(before, { type: 'key', key }, HEALTHY);
  return key.type === 'text' ? !after.message?.text.startsWith('Unknown key') : !isDeepStrictEqual(after, before);
}

function readHelp(): readonly { readonly keys: string; readonly description: string }[] {
  const initial = createTopState({ columns: 200, rows: 60 }, { canChangeCluster: true });
  const { lines = [] } = buildCurrentPage({ ...initial, page: { type: 'help', top: 0 } }, HEALTHY) ?? {};
  return lines.map(([keys, description]) => ({ keys: keys?.text.trim() ?? '', description: description?.text ?? '' }));
}

it('the help of raft top names exactly the keys that it responds to', () => {
  const words = new Set(readHelp().flatMap(({ keys, description }) => `${keys} ${description}`.split(/[\s;:,]+/)));
  // `?` opens the help, and `=` is `+` without Shift.
  const named = Object.keys(KEYS_BY_LABEL).filter((label) => words.has(label) || label === '?' || label === '=');
  const bound = Object.entries(KEYS_BY_LABEL).flatMap(([label, key]) => (isBound(key) ? [label] : []));
  expect(named).toEqual(bound);
});

it('the help of raft top names the action of each key that changes the cluster', () => {
  const rows = readHelp().filter(({ keys }) => keys in ACTIONS_BY_KEY);
  const documented = rows.map(({ keys, description }) => [keys, description.split(' ')[0]]);
  expect(Object.fromEntries(documented)).toEqual(ACTIONS_BY_KEY);
});
