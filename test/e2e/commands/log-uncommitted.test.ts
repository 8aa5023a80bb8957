import { appendFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { writeNode } from '../../support/node-files.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startInTest } from './runner.ts';

const WRITES = [
  [1, 'put color blue'],
  [1, 'put color ghost'],
] as const;

it.each([
  ['inspect', [], [true, false]],
  ['state', [], [false, undefined]],
  ['blame', ['color'], [true, false]],
])('raft log %s marks what is not known to be committed, and prints the same values', async (name, args, marks) => {
  const parent = { path: temporaryDirectory() };
  const [cutOff, idle] = [
    await writeNode(parent, 'a', WRITES, { committed: 1 }),
    await writeNode(parent, 'b', WRITES, { committed: 2 }),
  ];
  const run = (...rest: string[]) => raft(['log', name, ...args, ...rest]);
  const [marked, unmarked, json] = await Promise.all([run(cutOff), run(idle), run(cutOff, '--json')]);

  expect(marked.stderr).toMatch(/^.* after index 1\b.* not known to be committed\.\n$/);
  expect(unmarked).toMatchObject({ code: 0, stdout: marked.stdout, stderr: '' });
  expect(jsonLines(json.stdout).map((row) => (row as { knownCommitted?: boolean }).knownCommitted)).toEqual(marks);
});

it('raft log inspect --follow does not mark entries that arrive after the start', async () => {
  const node = await writeNode({ path: temporaryDirectory() }, 'a', WRITES.slice(0, 1), { committed: 1 });
  const follow = (...flags: string[]) => startInTest(['log', 'inspect', node, '--follow', '--to', '2', ...flags]);
  const [text, json] = [follow(), follow('--json')];
  await Promise.all([text.line(/blue/), json.line(/blue/)]);
  await appendFile(join(node, segmentName(1)), encodeFrames(entriesOf(WRITES).slice(1)));

  expect(await text.ended).toMatchObject({ code: 0, stdout: expect.stringContaining('ghost'), stderr: '' });
  const rows = jsonLines((await json.ended).stdout) as readonly { knownCommitted?: boolean }[];
  expect(rows.map((row) => row.knownCommitted)).toEqual([true, undefined]);
});

it('raft log inspect --follow notes that a snapshot may have replaced what it printed', async () => {
  const node = await writeNode({ path: temporaryDirectory() }, 'a', WRITES, { committed: 1 });
  const follow = startInTest(['log', 'inspect', node, '--follow', '--to', '9']);
  await follow.line(/ghost/);
  await writeFile(join(node, segmentName(9)), '');
  await rm(join(node, segmentName(1)));
  await appendFile(join(node, segmentName(9)), encodeFrames(entriesOf([[2, 'put color green']], 9)));

  expect((await follow.ended).stderr).toMatch(/entries 3 to 8 .* may have replaced uncommitted entries above/);
});
