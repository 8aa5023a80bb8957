import { expect, it } from 'vitest';
import { writeNode } from '../../support/node-files.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft } from './runner.ts';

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
