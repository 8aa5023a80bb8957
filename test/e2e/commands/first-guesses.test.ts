import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

it('refuses "help" as a name in a terminal, unless that path exists', async () => {
  const cwd = temporaryDirectory();
  const type = () => new PtyTerminal(['tls', 'init', 'help'], { columns: 80, rows: 24, cwd }).left();

  expect(await type()).toMatchObject({ code: 2 });
  expect(readdirSync(cwd)).toEqual([]);
  mkdirSync(join(cwd, 'help'));
  expect(await type()).toMatchObject({ code: 0 });
});

it.each([
  ['node run', 2, 'node run --id 1 --data-dir solo-data --listen 127.0.0.1:7700'],
  ['-d cluster up 5', 2, 'cluster up -n 5 -d'],
  ['cluster up -d 5', 2, 'cluster up -d -n 5'],
  ['config set 1=a:1 b:2', 66, 'config set 1=a:1 b:2 --server a:1,b:2'],
])('corrects raft %s', async (typed, code, meant) => {
  const ended = await raft(typed.split(' '), { cwd: temporaryDirectory() });

  expect(ended).toMatchObject({ code, stderr: expect.stringContaining(` raft ${meant}\n`) });
});

it('corrects the first guesses beside a cluster', async () => {
  const cwd = temporaryDirectory();
  const run = (line: string, dir = '.') => raft(line.split(' '), { cwd: join(cwd, dir) });
  onTestFinished(async () => void (await run('cluster down')));
  expect(await run('--base-port 0 -d cluster up -n 1')).toMatchObject({ code: 0 });

  expect((await run('status', 'raft-data/node1')).stderr).toMatch(/ raft status --dir .*raft-data'?\n/);
  expect((await run('command hello --timeout 60')).stderr).toContain('raft cluster up --machine echo');
  expect(await run('log export node1 -o x.CSV')).toMatchObject({ code: 0, stderr: '' });
  expect(readFileSync(join(cwd, 'x.CSV'), 'utf8')).toMatch(/^[a-z]+,/);
  expect(await run('log export node1 -o y.csv --format ndjson')).toMatchObject({ code: 0, stderr: '' });
  expect(readFileSync(join(cwd, 'y.csv'), 'utf8')).toMatch(/^\{/);
});
