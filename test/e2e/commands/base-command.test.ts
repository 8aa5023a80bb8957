import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, unusedUrl } from './runner.ts';

/** A URL where no node answers. */
const NOBODY = await unusedUrl();

/** Failures that need no cluster, with their exit codes. */
const FAILURES: readonly (readonly [what: string, args: readonly string[], exitCode: number, code: string])[] = [
  ['a name that is no command', ['nonsense'], 2, 'usage'],
  ['a flag that there is not', ['status', '--nonsense'], 2, 'usage'],
  ['an argument that is missing, of a command without flags', ['tls', 'show'], 2, 'usage'],
  ['a value that cannot be', ['cluster', 'up', '-n', '0'], 2, 'usage'],
  ['a cluster that is not there', ['status'], 66, 'no-such-file'],
  ['a node that does not answer', ['kv', 'get', 'k', '--server', NOBODY, '--timeout', '1'], 69, 'unreachable'],
];

describe('a command that fails', () => {
  it.each(FAILURES)(
    'reports %s, with the same exit code with and without --json',
    async (_what, args, exitCode, code) => {
      const cwd = temporaryDirectory();
      const [plain, json] = await Promise.all([raft(args, { cwd }), raft([...args, '--json'], { cwd })]);

      expect({ code: plain.code, stdout: plain.stdout }).toEqual({ code: exitCode, stdout: '' });
      expect(plain.stderr).toMatch(/^Error: \S.*[.)]\n/);
      expect({ code: json.code, stderr: json.stderr }).toEqual({ code: exitCode, stderr: '' });
      expect(JSON.parse(json.stdout)).toEqual({
        error: { code, message: expect.any(String), suggestions: expect.any(Array) },
      });
    },
  );
});

it('a command does not read standard input unless asked to', async () => {
  const shell = spawn('sh', [
    '-c',
    `while read -r l; do "$0" "$1" log verify "$l" 2>&1; done`,
    process.execPath,
    fileURLToPath(new URL('../../../bin/run.js', import.meta.url)),
  ]);
  let output = '';
  shell.stdout.setEncoding('utf8').on('data', (chunk: string) => (output += chunk));
  shell.stdin.end('one.log\ntwo.log\n');
  await once(shell, 'close');

  expect(output.match(/^Error: .*(one|two)\.log/gm)).toHaveLength(2);
});

it('repeats an alias in a usage error, and offers every way to restore', async () => {
  const [add, restore] = await Promise.all([raft(['member', 'add']), raft(['backup', 'restore', 'bk'])]);

  expect(add).toMatchObject({ code: 2, stderr: expect.stringContaining('Usage: raft member add MEMBER') });
  expect(restore.code).toBe(2);
  expect(restore.stderr).toMatch(/raft cluster up --restore bk\n.*raft snapshot restore bk --peers .* bk --prefix /s);
});

it('names the directory if a guessed backup command starts a backup', async () => {
  const cwd = temporaryDirectory();
  const backUp = async (word: string) => (await raft(['backup', word], { cwd })).stderr;
  const [show, stop, path] = await Promise.all([backUp('show'), backUp('stop'), backUp('./stop')]);

  expect(show).toContain('Backing up into ./show. If you meant raft backup list,');
  expect(stop).toContain('Backing up into the new directory ./stop.');
  expect(path).not.toContain('If you meant');
});
