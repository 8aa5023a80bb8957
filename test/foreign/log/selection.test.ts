import { describe, expect, it } from 'vitest';
import { dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { Selection } from '../../../src/inspect/log/entry/selection.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { collect } from '../../inspect/temp-dir.ts';
import { fixturePath } from '../support/fixtures.ts';

describe('a selection', () => {
  it.each([
    ['etcd/member-1', 'delete', '51 52 55'],
    ['consul-kv', 'delete', '16 17 25'],
    ['consul-kv', 'put', '7 8 12 13 14 15 25 26 39'],
    ['consul-kv', 'set', '7 8 12 13 14 15 25 26 39'],
    ['consul-kv', 'release', '23 36'],
  ])("in %s, the kind %s includes that system's own operations", async (fixture, kind, indexes) => {
    const selection = await Selection.create({ kind: [kind] });
    const rows = await collect(dumpLog(await locateAnyLog(fixturePath(fixture)), { selection }));
    expect(rows.flatMap((row) => ('index' in row ? [row.index] : [])).join(' ')).toBe(indexes);
  });
});
