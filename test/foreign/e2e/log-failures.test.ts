import { copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

describe('raft log diff of etcd', () => {
  const [member, other] = [fixturePath('etcd/overwritten/m1'), fixturePath('etcd/overwritten/m3')];

  it('leaves out a directory without a log, but not its state', async () => {
    const lost = join(temporaryDirectory(), 'lost');
    await mkdir(join(lost, 'member/snap'), { recursive: true });
    await copyFile(fixturePath('etcd/end-lost/member/snap/db'), join(lost, 'member/snap/db'));
    const { code, stdout, stderr } = await raft(['log', 'diff', member, other, lost]);

    expect([code, stderr]).toEqual([0, expect.stringContaining(`${lost} has member/snap/db, but no log.`)]);
    expect(stdout).toContain(`restore the state of ${lost}, which has the newest intact database:`);
    expect(stdout).toContain(`\n  etcdutl snapshot restore ${lost}/member/snap/db`);
    expect(stdout).toContain(`\n  raft log verify ${lost}\n`);
  });

  it('proposes one of two whole members that are the same, and refuses logs of other programs', async () => {
    const [one, two] = await Promise.all([
      raft(['log', 'diff', fixturePath('etcd/kubernetes'), `${fixturePath('etcd')}/./kubernetes`]),
      raft(['log', 'diff', member, fixturePath('raft-boltdb/consul.db')]),
    ]);

    expect(one).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('/kubernetes --force-new-cluster'),
    });
    expect(two).toMatchObject({ code: 2, stderr: expect.stringContaining('is a log of Consul') });
  });
});
