// Follows each recovery procedure as root, for an etcd that has its own user, as the distributions' packages do.

import { chownSync, copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, type TestContext } from 'vitest';
import { exampleIn, readDocument } from '../../docs/markdown.ts';
import { createEtcd, type Etcd } from '../../interop/etcd.ts';
import { readAdvice, runScript, startJob } from '../../interop/etcd-shell.ts';
import { requireProgram } from '../../support/programs.ts';
import { expectRecovered, put, readState } from './etcd-data.ts';

const USER = 12_345;

describe.for([false, true])('with a separate log directory: %s', (hasWalDirectory) => {
  const member = ['data', ...(hasWalDirectory ? ['--wal-dir', 'wal'] : [])];

  async function install(context: TestContext): Promise<Etcd> {
    context.skip(process.getuid?.() !== 0, 'only root can start a process with another user id');
    const etcd = await createEtcd(context);
    // The user may be unable to read the checkout.
    copyFileSync(requireProgram('etcd', context), join(etcd.cwd, 'etcd'));
    chownSync(etcd.cwd, USER, USER);
    if (hasWalDirectory) etcd.settings.ETCD_WAL_DIR = 'wal';
    await startService(etcd);
    await put(etcd, 'key', 'saved');
    return etcd;
  }

  /** Does what the comments ask for: names the user, and adds a new log directory. */
  async function restoreIntoNewDirectory(etcd: Etcd, advice: string): Promise<void> {
    let commands = uncommentChown(advice).replace(' etcd: ', ` ${USER} `);
    if (hasWalDirectory) {
      commands = commands.replace('--data-dir', '--wal-dir new-wal $&').replace(/chown -R .*/, '$& new-wal');
      etcd.settings.ETCD_WAL_DIR = 'new-wal';
    }
    await runScript(commands, etcd);
    etcd.dataDir = 'restored.etcd';
  }

  async function restoreInPlace(etcd: Etcd, args: readonly string[], heading: RegExp): Promise<void> {
    const env = { BACKUP: 'backup.db', WAL_DIR: etcd.settings.ETCD_WAL_DIR ?? etcd.getPath('wal') };
    await runScript(await readAdvice(['log', 'verify', ...args], heading, etcd), { cwd: etcd.cwd, env });
  }

  const procedures: Record<string, (etcd: Etcd) => Promise<void>> = {
    async 'the guide'(etcd) {
      const example = exampleIn(readDocument('docs/guides/etcd-repair.md'), 'restore');
      const commands = example.replace(/,m2=\S+/, '').replaceAll('https://10.0.0.1:2380', etcd.peerUrl);
      await restoreIntoNewDirectory(etcd, commands.replaceAll('/var/lib/etcd/', ''));
    },
    async 'verify, for a backup'(etcd) {
      await restoreIntoNewDirectory(etcd, await readAdvice(['log', 'verify', 'backup.db'], /To restore it/, etcd));
    },
    async 'verify, for a copy of the database'(etcd) {
      await restoreIntoNewDirectory(etcd, await readAdvice(['log', 'verify', 'copy.db'], /To restore it/, etcd));
    },
    async salvage(etcd) {
      const args = ['log', 'salvage', 'backup.db', '--output', 'rescued.db'];
      await restoreIntoNewDirectory(etcd, await readAdvice(args, /^Wrote rescued.db/, etcd));
    },
    async 'verify, for a member without a log'(etcd) {
      await runScript('rm -rf wal data/member/wal; cp copy.db data/member/snap/db', etcd);
      await restoreInPlace(etcd, ['data'], /restore this database/);
    },
    async 'verify, for a member with a damaged database'(etcd) {
      await runScript('truncate -s 8192 data/member/snap/db', etcd);
      await restoreInPlace(etcd, member, /Then restore that file/);
    },
  };

  it.for(Object.entries(procedures))('etcd starts and cancels old watches after %s', async ([, restore], context) => {
    const etcd = await install(context);
    const state = await readState(etcd);
    await etcd.runClient('etcdctl snapshot save backup.db; head -c -32 backup.db > copy.db');
    const watcher = startJob(`etcdctl --endpoints ${etcd.url} watch key --rev 1 > seen`, etcd);
    await put(etcd, 'key', 'lost');
    await watcher.waitUntil(async () => (await runScript('cat seen', etcd)).includes('lost'));
    await etcd.stop('SIGKILL');

    await restore(etcd);
    await startService(etcd);
    await expectRecovered(etcd, state);
    await expect(watcher.finish()).rejects.toThrow('compacted');
  });

  it('a forced new cluster leaves no files of root', async (context) => {
    const etcd = await install(context);
    const state = await readState(etcd);
    await etcd.stop();

    const commands = await readAdvice(['log', 'diff', '--alone', ...member], /:$/, etcd);
    await etcd.start(`unset ETCD_WAL_DIR; export ETCD_SNAPSHOT_COUNT=1\n${commands}`);
    await expectRecovered(etcd, state);
    await etcd.stop('SIGKILL');
    await runScript(commands.match(/chown -R .*/)?.[0] ?? '', etcd);
    expect(await runScript(`find data/member ${hasWalDirectory ? 'wal' : ''} -user root`, etcd)).toBe('');
    await startService(etcd);
    await expectRecovered(etcd, state);
    expect(commands).toContain('restart all clients that watch');
  });
});

function startService(etcd: Etcd): Promise<void> {
  const asUser = `setpriv --reuid ${USER} --regid ${USER} --clear-groups`;
  return etcd.start(`${asUser} ./etcd --name ${etcd.name} --data-dir ${etcd.dataDir}`);
}

function uncommentChown(advice: string): string {
  return advice.replace(/#.*: (?=chown -R )/, '');
}
