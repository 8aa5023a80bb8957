import { expect, it } from 'vitest';
import { RaftError, type RaftErrorCode } from '../../../src/lib/errors.ts';
import { createReplacementError } from '../../../src/node/membership/wait-to-rejoin.ts';

const REPAIR = 'raft log repair data';
const PLAN = expect.stringMatching(/^If .*: raft recover plan data OTHER-DIRS /);
const REJOIN = 'raft node rejoin --data-dir data --server URL';

it.each<[RaftErrorCode, readonly string[], readonly string[]]>([
  ['unreachable', [], [PLAN]],
  ['no-leader', ['raft status'], [PLAN]],
  ['disk-failed', [], [REPAIR]],
  ['already-running', ['Stop the other process.'], ['Stop the other process.']],
  ['configuration', [REJOIN], [REJOIN]],
])('a damaged node whose rejoin fails with %s names one next step', (code, given, expected) => {
  const damageError = new RaftError('damaged', 'The log is damaged.', { suggestions: [REPAIR] });

  expect(
    createReplacementError(damageError, new RaftError(code, 'Refused.', { suggestions: given }), { dataDir: 'data' }),
  ).toMatchObject({
    code: 'damaged',
    message: 'The log is damaged. The data cannot be copied from the other nodes: Refused.',
    suggestions: expected,
  });
});
