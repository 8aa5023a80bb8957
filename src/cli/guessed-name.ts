// Keeps `raft backup verfy` and `raft tls init help` from creating something with that name.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { distance as editDistance } from 'fastest-levenshtein';
import { createUsageError } from '../lib/errors.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { DEFAULT_CLUSTER_DIR } from '../operate/local/names.ts';
import { ALIASES } from './aliases.ts';
import { readTokens } from './flags/words.ts';

/** The commands that need no flag to create what their argument names. */
const CREATING_COMMANDS = ['backup', 'cluster add', 'snapshot save', 'tls init'] as const;
const COMMON_GUESSES = ['help', 'list', 'ls', 'show', 'status'];
const BACKUP_GUESSES = 'verify restore check inspect info create run save start stop delete remove prune'.split(' ');

/**
 * Throws `usage` if the name of something new looks like a subcommand. Call it only in a terminal. Scripts may use such
 * names, so any flag, or an existing path, shows that the name is meant.
 */
export function rejectGuessedName(id: string, argv: readonly string[]): void {
  const command = CREATING_COMMANDS.find((name) => name === id.replace(':', ' '));
  const [word = '', backup = 'BACKUP'] = argv;
  const hasFlags = readTokens(argv).some(({ flag }) => flag !== undefined);
  if (command === undefined || hasFlags || !/^[a-z]+$/.test(word)) return;
  const guess = [...COMMON_GUESSES, ...(command === 'backup' ? BACKUP_GUESSES : [])].find((each) =>
    isClose(word, each),
  );
  const isNode = command === 'cluster add';
  if (guess === undefined || existsSync(isNode ? join(DEFAULT_CLUSTER_DIR, word) : word)) return;
  const meant = ALIASES.get(`${command} ${guess}`) ?? `${command} ${guess}`;
  const line =
    meant === 'backup list' || meant === 'backup verify'
      ? suggest(meant, [backup])
      : suggest(meant === 'snapshot restore' ? meant : command, [{ help: true }]);
  throw createUsageError(`"${word}" looks like a command, not a name. Nothing was created.`, [
    `Did you mean: ${line}`,
    `To use it as the name: ${suggest(command, isNode ? [word, { dir: DEFAULT_CLUSTER_DIR }] : [`./${word}`])}`,
  ]);
}

/** Allows one typo. In a short word, a wrong letter usually makes another word, such as `last` or `shop`. */
function isClose(word: string, guess: string): boolean {
  if (guess.length < 4) return word === guess;
  const hasSameLetters = [...word].sort().join() === [...guess].sort().join();
  if (hasSameLetters) return editDistance(word, guess) <= 2;
  return editDistance(word, guess) === 1 && (guess.length > 4 || word.length !== guess.length);
}
