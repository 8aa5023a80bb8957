import { execFile } from 'node:child_process';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { spawn } from '@lydell/node-pty';
import { expect, it, onTestFinished } from 'vitest';
import { SHELL_FUNCTIONS } from '../../../src/cli/completion/shell-functions.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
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
  ['raft log inspect node1.', 'raft log inspect node1.log'],
  ['raft snapshot restore ba', 'raft snapshot restore backup.snapshot'],
  ['raft snapshot save -o ba', 'raft snapshot save -o backup.snapshot'],
  ['raft node run --data-dir da', 'raft node run --data-dir data'],
  ['raft cluster up -n 5 --de', 'raft cluster up -n 5 --detach'],
  ['raft --server http://127.0.0.1:1 member prom', 'raft --server http://127.0.0.1:1 member promote'],
  ['raft log export --format=cs', 'raft log export --format=csv'],
  ['raft top --replay=ba', 'raft top --replay=backup.snapshot'],
  ["raft --dir 'my cluster' cluster stop n", "raft --dir 'my cluster' cluster stop node1"],
  ['raft log dump --dir ~/my\\ cluster le', 'raft log dump --dir ~/my\\ cluster leader'],
  ['raft node run --machine e', 'raft node run --machine ec'],
  ['raft kv get ba', 'raft kv get ba'],
  ['raft kv list --json > ba', 'raft kv list --json > backup.snapshot'],
  // Ctrl-B moves the cursor back.
  ['raft kv ge a\u0002\u0002', 'raft kv get a'],
] as const;

it.for(SHELLS)('%s completes anywhere in the line', async ([shell, args], context) => {
  requireProgram(shell, context);
  const home = temporaryDirectory();
  const bin = join(home, 'bin');
  await mkdir(bin);
  await mkdir(join(home, 'data'));
  await symlink(RUN, join(bin, 'raft'));
  for (const file of ['node1.log', 'backup.snapshot', 'ecology.js']) await writeFile(join(home, file), '');
  await createCluster(join(home, 'my cluster'), { ports: [1], machine: 'kv' });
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

  // The program need not be in PATH.
  if (shell === 'bash') pty.write(`mv bin/raft bin/moved; alias raft=moved\n`);
  pty.write(`source <(raft autocomplete script ${shell}); echo rea''dy\n`);
  await shows('ready');
  for (const [typed, completed] of LINES) {
    shown = '';
    // After Tab, Ctrl-A and Ctrl-E wrap the line in a command that prints it.
    pty.write(`${typed}\t\u0001echo "<""<\u0005>"">"\n`);
    await shows('>>');
    expect(/<<(.*)>>/.exec(shown)?.[1]?.replace(/ +/g, ' ').replace(/[ /]$/, '')).toBe(completed);
  }
});

it.for([
  ['3.2.57', 'bytes', 12],
  ['4.3.0', 'characters', 10],
] as const)('bash %s gives the cursor in %s', async ([version, , point], context) => {
  requireProgram('bash', context);
  const script = `${SHELL_FUNCTIONS['autocomplete/functions/bash/raft.bash']}
    BASH_VERSION=${version} COMP_LINE='raft éé --json' COMP_POINT=${point}; _raft_print_line`;
  const env = { PATH: process.env.PATH, LC_ALL: 'C.UTF-8' };

  expect((await promisify(execFile)('bash', ['--norc', '-c', script], { env })).stdout).toBe('raft éé --');
});
