import { expect, it } from 'vitest';
import { expectShown, findConsoleExamples } from './shown-output.ts';

const fence = (language: string, ...lines: readonly string[]) => [`\`\`\`${language}`, ...lines, '```\n'].join('\n');

it('finds each command of a console block with its output', () => {
  const page = fence('sh', '$ other') + fence('console', '$ first', '$ second \\', '  --flag |', '  jq', 'one', 'two');
  expect(findConsoleExamples(page)).toEqual([
    { command: 'first', shown: '' },
    { command: 'second \\\n  --flag |\n  jq', shown: 'one\ntwo\n' },
  ]);
});

const EXAMPLE = { command: 'raft status', shown: 'node1  leader  3\n...\n\nCluster 3303ffdb has 155 B.\n' };

it('accepts other numbers, sizes, IDs and roles, and further lines', () => {
  expectShown('node2 follower   12\nmore\nCluster abcdef01 has 1.5 KiB.', EXAMPLE);
});

it.each([
  ['another word', 'node1  down  3\nCluster 3303ffdb has 155 B.'],
  ['a longer line', 'node1  leader  3  voter\nCluster 3303ffdb has 155 B.'],
  ['a missing line', 'node1  leader  3'],
])('rejects %s', (_, printed) => {
  expect(() => expectShown(printed, EXAMPLE)).toThrow('raft status');
});

it.each([
  ['1 of 3 nodes can fail.', '2 of 3 nodes can fail.'],
  ['1 of 3 nodes can fail.', '1 of 5 nodes can fail.'],
  ['Imported 2 keys.', 'Imported 3 keys.'],
])('rejects another count than in "%s"', (shown, printed) => {
  expect(() => expectShown(printed, { command: 'raft', shown })).toThrow();
});
