import { expect, it } from 'vitest';
import { RaftError, type RaftErrorCode } from '../../src/lib/errors.ts';
import { createReplacementError } from '../../src/node/recovery/wait-to-rejoin.ts';

const REPAIR = 'raft log repair data';
const START_PEERS = 'Start the other nodes first, and then this one.';
const REJOIN = 'raft node rejoin --data-dir data --server URL';

it.each<[RaftErrorCode, readonly string[], readonly string[]]>([
  ['unreachable', [], [START_PEERS, REPAIR]],
  ['no-leader', ['raft status'], [START_PEERS, REPAIR]],
  ['removed', [], [REPAIR]],
  ['already-running', ['Stop the other process.'], ['Stop the other process.', REPAIR]],
  ['configuration', [REJOIN], [REJOIN]],
])(
  'a damaged node whose rejoin fails with %s advises starting its peers only if they are down',
  (code, given, expected) => {
    const damageError = new RaftError('damaged', 'The log is damaged.', { suggestions: [REPAIR] });

    expect(createReplacementError(damageError, new RaftError(code, 'Refused.', { suggestions: given }))).toMatchObject({
      code: 'damaged',
      message: 'The log is damaged. The data cannot be copied from the other nodes: Refused.',
      suggestions: expected,
    });
  },
);
