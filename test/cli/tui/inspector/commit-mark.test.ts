import { expect, it } from 'vitest';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { writeCommitIndex, writeNode } from '../../../support/node-files.ts';
import { expectFrame } from '../expect-frame.ts';
import { Inspected } from '../inspected.ts';

const SIZE = { columns: 80, rows: 24 };
const MARK = 'not known to be committed';

it('marks an entry after the commit index in the list, the detail and the state, until it is committed', async () => {
  await using dir = await TempDir.make();
  const node = await writeNode(
    dir,
    'node1',
    [
      [1, 'put color blue'],
      [1, 'put color ghost'],
    ],
    { committed: 1 },
  );
  const screen = await Inspected.open(node, SIZE, 'node1');
  await screen.press('s');
  expect(screen.frame.split(MARK)).toHaveLength(2);
  await screen.press('G');
  expect(screen.frame.split(MARK)).toHaveLength(4);
  expectFrame('80x24-past-commit-index', screen.frame);
  await screen.press('&ghost<enter>');
  expect(screen.frame).toContain('? put "color" = "ghost"');
  const findColumn = () => /^.*>.*put "color"/m.exec(screen.frame)?.[0].length;
  const column = findColumn();
  expect(column).toBeDefined();
  await writeCommitIndex(node, 2);
  await screen.update();
  expect(screen.frame).not.toContain(MARK);
  expect(findColumn()).toBe(column);
  screen.close();
});
