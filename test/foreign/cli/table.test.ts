import { cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'vitest';
import { expectFrame } from '../../cli/tui/expect-frame.ts';
import { show } from '../../cli/tui/inspector/show-table.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { fixturePath } from '../support/fixtures.ts';

describe.each([
  [80, 24],
  [160, 50],
])('logs side by side on %dx%d', (columns, rows) => {
  it('look as stored: three members of etcd', async () => {
    await using dir = await TempDir.make();
    const paths = ['m1', 'm2', 'm3'].map((name) => join(dir.path, name));
    for (const [i, name] of ['m1', 'm1', 'm3'].entries())
      await cp(fixturePath(`etcd/overwritten/${name}`), paths[i] ?? '', { recursive: true });
    // m2 is a copy of m1 that stopped a few entries earlier.
    const wal = join(dir.path, 'm2/member/wal/0000000000000000-0000000000000000.wal');
    const bytes = await readFile(wal);
    await writeFile(wal, bytes.subarray(0, bytes.indexOf('won/again-3')));
    expectFrame(`${columns}x${rows}-table-etcd`, await show(paths, '', columns, rows), import.meta.dirname);
  });
});
