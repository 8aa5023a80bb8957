import { execFile } from 'node:child_process';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { spawn } from '@lydell/node-pty';
import { expect, it, onTestFinished } from 'vitest';
import { requireProgram } from '../../support/programs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

/** Interactive shells without the settings of the user. */
const SHELLS = [
  ['bash', ['--norc', '--noprofile', '-i']],
  ['zsh', ['-f', '-i']],
] as const;

/** What is typed before Tab, and what the line then is. */
const LINES = [
  ['raft log ver', 'raft log verify'],
  ['raft log inspect no', 'raft log inspect node1.log'],
  ['raft snapshot restore ba', 'raft snapshot restore backup.snapshot'],
  ['raft snapshot save -o ba', 'raft snapshot save -o backup.snapshot'],
  ['raft node run --data-dir da', 'raft node run --data-dir data/'],
] as const;

it.for(SHELLS)('%s completes commands and file names', async ([shell, args], context) => {
  requireProgram(shell, context);
  const home = temporaryDirectory();
  const bin = join(home, 'bin');
  await mkdir(bin);
  await mkdir(join(home, 'data'));
  await symlink(RUN, join(bin, 'raft'));
  for (const file of ['node1.log', 'backup.snapshot']) await writeFile(join(home, file), '');
  const env = { HOME: home, PATH: `${bin}${delimiter}${process.env.PATH}`, TERM: 'dumb', PS1: '$ ' };
  await promisify(execFile)('raft', ['autocomplete', shell], { env });

  const pty = spawn(shell, [...args], { cwd: home, env, cols: 200 });
  onTestFinished(() => pty.kill('SIGKILL'));
  let shown = '';
  let look = (): void => {};
  pty.onData((data) => {
    shown += data;
    look();
  });
  const shows = (text: string): Promise<void> =>
    new Promise((resolve) => {
      look = () => (shown.includes(text) ? resolve() : undefined);
      look();
    });

  pty.write(`source <(raft autocomplete script ${shell}); echo rea''dy\n`);
  await shows('ready');
  for (const [typed, completed] of LINES) {
    shown = '';
    pty.write(`${typed}\t`);
    await shows(completed);
    // Ctrl-U deletes the line.
    pty.write('\u0015');
  }
  expect(shown).toContain('raft node run --data-dir data/');
});
