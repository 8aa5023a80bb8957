import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../support/fixtures.ts';

it('names other sources for unknown values, and marks those from the free pages of a member', async () => {
  const [own, other] = [temporaryDirectory(), temporaryDirectory()];
  for (const directory of [own, other]) unpackFixture('etcd/compacted-deletes.tar.br', directory);
  rmSync(join(own, 'member/snap/db'));
  const args = ['log', 'undelete', own, '--namespace', 'shop'];
  expect((await raft(args)).stderr).toMatch(/--member PATH.*k3s.*rke2.*kubeadm-backup-etcd/s);
  const output = join(own, 'shop.yaml');
  const { stdout } = await raft([...args, '--member', other, '--output', output]);
  expect(stdout).toContain('configmap shop/long, last version from a free page');
  expect(stdout).toContain('Unconfirmed: configmap shop/blind.');
  expect(readFileSync(output, 'utf8')).toContain('# From a free page: last version.');
});

it.each(['stale-update', 'stale-delete'])('blame does not confirm the rejected request of %s', async (name) => {
  const directory = temporaryDirectory();
  unpackFixture('etcd/compacted-deletes.tar.br', directory);
  const { stdout } = await raft(['log', 'blame', `/registry/configmaps/shop/${name}`, directory]);
  expect(stdout.split('\n')[1]).toContain('if its condition held');
});

it('says that --member needs the log', async () => {
  const directory = temporaryDirectory();
  unpackFixture('etcd/compacted-deletes.tar.br', directory);
  const { stderr } = await raft(['log', 'undelete', join(directory, 'member/snap/db'), '--member', directory]);
  expect(stderr).toMatch(/--member has no effect.*needs the log.*data directory/s);
  expect(stderr).toContain('Pass the complete data directory.');
});
