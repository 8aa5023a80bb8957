import { expect, it } from 'vitest';
import { inspect, RESTORED } from '../../e2e/commands/inspect-terminal.ts';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const ETCD = ['m1', 'm3'].map((name) => fixturePath(`etcd/overwritten/${name}`));

it('opens at the first conflict, opens one log alone at that entry, and returns', async () => {
  const [first = '', ...others] = ETCD;
  const terminal = inspect(first, others, { env: { NO_COLOR: '1' } });
  await terminal.shows(/> +66 +6 +\[!5 \].*lost\/really-1/s);
  expect(terminal.raw).not.toContain('8;5;');
  terminal.type('\r');
  await terminal.shows(/Entry 66, term 5.*not known to be committed/s);
  terminal.type('q');
  await terminal.shows(/2 logs/);
  terminal.type('n');
  await terminal.shows(/Entry 69 .*not in m3/s);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0, ...RESTORED });
});

it('prints the table without a terminal', async () => {
  const { code, stdout } = await raft(['log', 'inspect', ...ETCD]);
  expect(code).toBe(0);
  expect(stdout).toMatch(/^ +66 +6 +!5 +noop .*lost\/really-1/m);
});

it.each([
  [[...ETCD, '--json'], 2, /no JSON output.*raft log diff .* --entries --json/s],
  [[...ETCD, '--from', '3'], 2, /--from works only with a single log/],
  [[...ETCD, '--follow'], 2, /needs a terminal/],
  [[...ETCD, '--all'], 2, /--all shows a whole cluster/],
  [['--all'], 2, /There is no local cluster/],
  [[...ETCD, fixturePath('etcd/deposed')], 78, /belongs to cluster .*, but .* belongs to cluster/],
])('refuses, case %#', async (args, code, message) => {
  const { stdout, stderr, ...ended } = await raft(['log', 'inspect', ...args], { cwd: temporaryDirectory() });
  expect(stdout + stderr).toMatch(message);
  expect(ended.code).toBe(code);
});
