import { describe, expect, it } from 'vitest';
import { KeyChangeRenderer } from '../../../src/cli/log/change-lines.ts';
import { measureText } from '../../../src/cli/tui/screen/text-width.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import type { KeyChange } from '../../../src/inspect/log/replay/log-replay.ts';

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

const NUMBERS = Array.from({ length: 100 }, (_, i) => i).join(' ');
const toDocument = (timeout: number, indent = 0) =>
  JSON.stringify({ host: 'db.internal.example.com', port: 5432, pool: { min: 2, max: 20 }, timeout }, null, indent);

describe.each([60, 80])('on a terminal of %i columns', (width) => {
  function render(change: KeyChange | ForeignKeyChange): string {
    const text = new KeyChangeRenderer(width).render(change);
    for (const line of text.split('\n')) expect(measureText(line), line).toBeLessThanOrEqual(width);
    return text;
  }

  it.each([
    ['short values', 'light blue', 'dark green', /\n {10}"light blue" -> "dark green"\n$/],
    ['JSON', toDocument(4711), toDocument(9042), /admin\n +…\n.*\n +- +"timeout": 4711\n +\+ +"timeout": 9042\n/],
    ['long text', NUMBERS, NUMBERS.replace('77', 'XX'), /- …73 74 75 76 77 .*…\n +\+ …73 74 75 76 XX /],
    ['wide characters', `${'語'.repeat(40)}a`, `${'語'.repeat(40)}b`, /語a\n.*語b\n/],
    ['a long field', `{"ids":"${NUMBERS}"}`, `{"ids":"${NUMBERS}!"}`, /\+ +"ids": ….*99!"/],
    ['the layout of JSON', toDocument(1), toDocument(1, 1), /\+ "\{\\n /],
    ['a rewritten value', 'old\n'.repeat(30), 'new\n'.repeat(30), /- old\n +… 41 more lines\n +\+ new\n/],
    ['the same value', NUMBERS, NUMBERS, /admin\n +written again, unchanged\n$/],
    ['a deletion', NUMBERS, null, /…\s+->\s+\(none\)\n$/],
    ['a creation', null, toDocument(1), /\(none\) ->\s+\{"host":/],
  ])('a change shows %s', (_, before, after, expected) => {
    expect(render({ ...CHANGE, caller: 'admin', before, after })).toMatch(expected);
  });

  it('a lock shows its holder, token and caller', () => {
    const text = render({ ...CHANGE, caller: 'admin', before: null, after: 'host:1', lock: { slot: 1, token: 7 } });
    expect(text).toMatch(/\(lock, token 7\) by admin\n +\(none\) -> "host:1"/);
  });

  it('a change in etcd shows its author, and each field on a line', () => {
    const change = 'status.readyReplicas: 1 -> 2, status.availableReplicas: 1 -> 2, spec.paused: false -> true';
    expect(render({ ...FOREIGN, timeIs: 'about', member: 'm1', change })).toMatch(
      /kubelet, via m1\n +status.readyReplicas: 1 -> 2,\n +status.availableReplicas: 1 -> 2,\n +spec.paused: false -> true\n$/,
    );
  });

  it('a document in etcd shows the part that differs, unless its description hides the values', () => {
    const [before, after] = [toDocument(4711), toDocument(9042)];
    const renderAs = (change: string) => render({ ...FOREIGN, timeIs: 'exact', member: null, before, after, change });
    expect(renderAs(`${before} -> ${after}, lease 5`)).toMatch(/changed, lease 5\n.*\+ +"timeout": 9042/s);
    expect(renderAs(`changed (masked), ${NUMBERS}`)).not.toContain('9042');
  });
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
