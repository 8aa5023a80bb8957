import { copyFileSync, cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { fixturePath as nativeFixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath, unpackFixture } from '../support/fixtures.ts';

const diff = (...args: string[]) => raft(['log', 'diff', ...args], { cwd: fixturePath('etcd/lagging') });

it('refuses a single log, and names the command for a lone survivor', async () => {
  const [one, two] = await Promise.all([diff('m1'), diff('--alone', 'm1', 'm3')]);
  expect(one).toMatchObject({ code: 2, stderr: expect.stringContaining('raft log diff m1 --alone') });
  expect(two).toMatchObject({ code: 2, stderr: expect.stringContaining('--alone takes 1 log, not 2.') });
});

it('prints the same recovery for a member alone as when a comparison picks it', async () => {
  const [alone, compared] = await Promise.all([diff('--alone', 'm1'), diff('m1', 'm3')]);
  const [heading = '', recovery] = alone.stdout.split('\n\n');
  expect(alone.code).toBe(0);
  expect(heading.split('\n')).toEqual([compared.stdout.split('\n')[0], expect.stringContaining('may have newer data')]);
  expect(recovery).not.toContain('learner');
  expect(recovery).toContain('--force-new-cluster');
  expect(compared.stdout).toContain(recovery);
});

it('refuses a log file, because the other files of its member would not be checked', async () => {
  const result = await diff('--alone', 'm1/member/wal/0000000000000000-0000000000000000.wal');
  expect(result).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining('needs a data directory') });
});

it('fails without a recovery for a member that is damaged or was removed', async () => {
  const damaged = temporaryDirectory();
  mkdirSync(join(damaged, 'log'));
  copyFileSync(nativeFixturePath('damaged-log/bitflip-command.log'), join(damaged, segmentName(1)));
  for (const path of [damaged, fixturePath('etcd/member-4'), fixturePath('vault-removed')]) {
    const { code, stdout } = await diff('--alone', path);
    expect(code).toBe(65);
    expect(stdout).toMatch(/no safe recovery.*\n {2}raft log verify .*\n$/);
  }
});

it('restores a learner as the only member, because etcd cannot force a new cluster from it', async () => {
  const directory = temporaryDirectory();
  unpackFixture('etcd/learner.tar.br', directory);
  const { stdout } = await diff('--alone', directory);
  expect(stdout).toMatch(/was a learner.*\n {2}etcdutl snapshot restore.* --initial-cluster [^, ]+ /s);
  expect(stdout).not.toMatch(/^[^#\n]*--force-new-cluster/m);
});

it('shows how to write peers.json for a server of Nomad', async () => {
  const directory = temporaryDirectory();
  unpackFixture('hashicorp-servers.tar.br', directory);
  const result = await diff('--alone', join(directory, 'nomad-diverged/n1'));
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('n1/server/raft/peers.json') });
});

it("offers no recovery from another cluster's database, and warns before showing its keys", async () => {
  const member = temporaryDirectory();
  cpSync(fixturePath('etcd/lagging/m3'), member, { recursive: true });
  expect((await raft(['log', 'state', member, '--secrets'])).stderr).toBe('');
  copyFileSync(fixturePath('etcd/kubernetes/member/snap/db'), join(member, 'member/snap/db'));
  const [alone, state] = await Promise.all([diff('--alone', member), raft(['log', 'state', member])]);
  expect(alone).toMatchObject({ code: 65, stdout: expect.stringContaining('no member in common with its log') });
  expect(alone.stdout).not.toContain('etcdutl');
  expect(state).toMatchObject({ code: 65, stderr: expect.stringContaining('are from different clusters') });
});
