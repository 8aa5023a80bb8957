import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { expectSameAsNew, openView } from '../../cli/tui/inspector/compare-views.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { WalWriter } from '../support/etcd-wal.ts';

it("follows etcd's next WAL file, damage, a repair and a purge", async () => {
  const directory = temporaryDirectory();
  const first = join(directory, '0000000000000000-0000000000000000.wal');
  const second = join(directory, '0000000000000001-0000000000000003.wal');
  const wal = new WalWriter();
  writeFileSync(first, wal.begin().snapshot(0, 0).put(1, 1).put(2, 1).state(1, 2).file(0));
  const view = await openView(directory);
  const offset = wal.begin().put(3, 1).bytes;
  const bytes = wal.put(4, 1).put(5, 1).put(6, 1).state(1, 6).file();
  writeFileSync(second, bytes);
  await expectSameAsNew(view, directory, 'next file');
  expect(view.frame).toContain('created: "vvvvvvvvvv"');
  writeFileSync(second, bytes.with(Buffer.from(bytes).indexOf('vvv', offset), 0xff));
  await expectSameAsNew(view, directory, 'damage');
  writeFileSync(second, bytes);
  await expectSameAsNew(view, directory, 'repair');
  rmSync(first);
  await expectSameAsNew(view, directory, 'purge');
});
