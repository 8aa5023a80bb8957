import { expect, it } from 'vitest';
import { KeyChangeRenderer } from '../../../src/cli/log/change-lines.ts';

const CHANGE = { index: '7', term: '2', time: '2026-12-21T14:05:00.000Z', op: 'put', caller: null } as const;
const FOREIGN = {
  ...CHANGE,
  before: null,
  after: 'x',
  revision: '5',
  program: 'kubelet',
  refusal: null,
} as const;

it('a change is one line under its heading', () => {
  const lines = new KeyChangeRenderer(100);
  const change = { ...CHANGE, before: null, after: 'two\nlines' };
  expect(lines.render(change)).toBe(
    [
      '   index    term  time                 op      change',
      '       7       2  2026-12-21 14:05:00  put     (none) -> "two\\nlines"',
      '',
    ].join('\n'),
  );
  expect(lines.render(change)).toMatch(/^ +7 .*\n$/);
});

it.each([
  ['x', 'y'.repeat(50)],
  ['x'.repeat(50), 'y'.repeat(50)],
])('a change of %s is cut to the width of the terminal, and shows both values', (before, after) => {
  const [, line] = new KeyChangeRenderer(80).render({ ...CHANGE, before, after }).split('\n');
  expect(line).toHaveLength(80);
  expect(line).toMatch(/"x+["…] -> "y+…$/);
});

it('a change in another system has its revision, who made it, and how sure its time is', () => {
  const change = 'phase: Pending -> Running';
  const lineOf = (timeIs: 'exact' | 'about' | 'after') =>
    new KeyChangeRenderer(undefined).render({ ...FOREIGN, timeIs, member: 'm1', change }).split('\n')[1];

  expect(lineOf('exact')).toBe(
    '       7         5  2026-12-21 14:05:00   kubelet, via m1         phase: Pending -> Running',
  );
  expect(lineOf('about')).toContain(' ~2026-12-21 14:05:00 ');
  expect(lineOf('after')).toContain(' >2026-12-21 14:05:00 ');
});
