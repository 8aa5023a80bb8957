import { isDeepStrictEqual } from 'node:util';
import { expect, it } from 'vitest';
import type { Key } from '../../src/cli/tui/screen/keys.ts';
import { reduceTop } from '../../src/cli/tui/top/top-reducer.ts';
import { ACTIONS_BY_KEY, createTopState } from '../../src/cli/tui/top/top-state.ts';
import { HEALTHY } from '../cli/tui/overviews.ts';
import { codeIn, readDocument, tableIn } from './markdown.ts';

const GUIDE = readDocument('docs/guides/status.md');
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

it('docs/guides/status.md lists exactly the keys that raft top responds to', () => {
  const rows = [...tableIn(GUIDE, 'top-keys'), ...tableIn(GUIDE, 'top-actions')];
  const bound = Object.entries(KEYS_BY_LABEL).flatMap(([label, key]) => (isBound(key) ? [label] : []));
  expect(rows.flatMap(([keys = '']) => codeIn(keys)).sort()).toEqual(bound.sort());
});

it('docs/guides/status.md names the action of each key that changes the cluster', () => {
  const rows = tableIn(GUIDE, 'top-actions');
  const documented = rows.map(([key = '', action = '']) => [codeIn(key)[0], action.split(' ')[0]?.toLowerCase()]);
  expect(Object.fromEntries(documented)).toEqual(ACTIONS_BY_KEY);
});
