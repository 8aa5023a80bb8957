import { expect, it, onTestFinished } from 'vitest';
import { locateRevisions } from '../../../src/foreign/etcd/system.ts';
import type { LogLocation } from '../../../src/inspect/log/locate.ts';
import { Inspected } from '../../cli/tui/inspected.ts';
import { locateDamagedEtcd } from '../support/damaged-etcd.ts';
import { fixturePath } from '../support/fixtures.ts';

async function show(location: LogLocation, keys: string): Promise<string> {
  const inspector = await Inspected.open(location, { columns: 240, rows: 60 });
  onTestFinished(() => inspector.close());
  await inspector.press(keys);
  return inspector.frame;
}

it('numbers the rows of a backup by revision', async () => {
  const frame = await show(locateRevisions(fixturePath('etcd/backup.db'), 'backup.db'), '23Gs');
  expect(frame).toContain('╭ Revision 23 ─');
  expect(frame).toContain('previous  revision 22');
  expect(frame).toContain('raft log state node.log --revision');
  expect(frame).not.toMatch(/index|term/);
});

it('uses the database behind damage', async () => {
  expect(await show(await locateDamagedEtcd(), '56G')).toContain('created: "by the next leader"');
});
