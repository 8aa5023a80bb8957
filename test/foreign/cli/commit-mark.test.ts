import { expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { Inspected } from '../../cli/tui/inspected.ts';
import { fixturePath } from '../support/fixtures.ts';

const SIZE = { columns: 80, rows: 24 };
const MARK = 'not known to be committed';

it("marks the entries of etcd's deposed leader", async () => {
  const screen = await Inspected.open(await locateAnyLog(fixturePath('etcd/overwritten/m3')), SIZE);
  await screen.press('G');
  expect(screen.frame.split(MARK)).toHaveLength(3);
  screen.close();
});
