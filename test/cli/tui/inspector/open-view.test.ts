import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { entriesOf } from '../../../inspect/entries.ts';
import { segmentName } from '../../../inspect/temp-dir.ts';
import { writeNode } from '../../../support/node-files.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { Inspected } from '../inspected.ts';

it('shows what a new view shows after a new segment, damage and a repair', async () => {
  const contents = [1, 2, 3, 4, 5, 6].map((i) => [1, JSON.stringify({ op: 'put', key: 'k', value: `v${i}` })] as const);
  const parent = { path: temporaryDirectory() };
  const write = (name: string, damaged?: number) =>
    writeNode(parent, name, contents.slice(0, 4), { committed: 4, damaged });
  const directory = await write('node');
  const open = async () => {
    const view = await Inspected.open(directory, { columns: 120, rows: 40 });
    onTestFinished(() => view.close());
    return view;
  };
  const view = await open();
  for (const change of [
    () => writeFileSync(join(directory, segmentName(5)), encodeFrames(entriesOf(contents).slice(4))),
    () => write('node', 2),
    async () => renameSync(join(await write('copy'), segmentName(1)), join(directory, segmentName(1))),
  ]) {
    await change();
    const fresh = await open();
    for (const each of [view, fresh]) {
      await each.press('g');
      await each.update();
      await each.press('G');
    }
    expect(view.lines).toEqual(fresh.lines);
  }
  expect(view.frame).toContain('"v5" -> "v6"');
});
