// Breaks a real etcd, pastes the commands that `raft` prints into a shell, and checks what etcd then serves.

import { copyFileSync, mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, type TestContext } from 'vitest';
import { parse, stringify } from 'yaml';
import { raft, unusedUrl } from '../../e2e/commands/runner.ts';
import { createEtcd, type Etcd, startEtcd, startEtcdCluster } from '../../interop/etcd.ts';
import { findCommands, readAdvice, runScript } from '../../interop/etcd-shell.ts';
import { unpackFixture } from '../support/fixtures.ts';
import { expectFenced, expectRecovered, put, readHeader, readState, writeHistory } from './etcd-data.ts';

const VERIFY = ['log', 'verify', 'data'];
const MANIFEST = 'etc/kubernetes/manifests/etcd.yaml';

describe('raft log verify', () => {
  it.for(['backup.db', 'copy.db'])('restores the Kubernetes data in %s', async (file, context) => {
    const etcd = await startEtcd(context);
    await put(etcd, '/registry/namespaces/default', '{}');
    const { state, header } = await fill(etcd);
    await etcd.runClient('etcdctl snapshot save backup.db');
    await etcd.stop();
    copyFileSync(etcd.getPath('snap/db'), join(etcd.cwd, 'copy.db'));

    await runScript(await readAdvice(['log', 'verify', file], /To restore it/, etcd), etcd);
    etcd.dataDir = 'restored.etcd';
    await etcd.start();
    await expectFenced(etcd, header);
    await expectRecovered(etcd, state);
  });

  it('restores the database of a member that lost its log', async (context) => {
    const etcd = await startEtcd(context);
    const { state, header } = await fill(etcd);
    await etcd.stop();
    rmSync(etcd.getPath('wal'), { recursive: true });

    await runWithWalDirectory(await readAdvice(VERIFY, /restore this database/, etcd), etcd);
    await etcd.start();
    expect(Number((await readHeader(etcd)).revision)).toBe(Number(header.revision) + 1e9);
    await expectRecovered(etcd, state);
  });

  it('restores a member whose database lists a former member', async (context) => {
    const etcd = await createEtcd(context, 'new');
    unpackFixture('etcd/former-member.tar.br', etcd.cwd);

    // The fixture's peer port may be in use.
    const commands = await readAdvice(VERIFY, /restore this database/, etcd);
    await runScript(commands.replaceAll('http://127.0.0.1:28033', etcd.peerUrl), etcd);
    await etcd.start();
    await put(etcd, 'c', '3');
    expect(await etcd.runClient('etcdctl get b --print-value-only')).toBe('2\n');
  });

  it('rebuilds a damaged database from the log', async (context) => {
    const etcd = await startEtcd(context);
    const { state } = await fill(etcd);
    await stopAndDamage(etcd);

    await runScript(await readAdvice(VERIFY, /let etcd rebuild/, etcd), etcd);
    await etcd.start();
    await expectRecovered(etcd, state);
  });

  it('salvages a damaged database, and restores it in place', async (context) => {
    const etcd = await startEtcd(context);
    const { state, header } = await fill(etcd);
    await stopAndDamage(etcd);

    await salvageAndRestore(VERIFY, etcd);
    await etcd.start();
    await expectFenced(etcd, header);
    await expectRecovered(etcd, state);
  });

  it('replaces a damaged member of three', async (context) => {
    const [broken, ...others] = await startEtcdCluster(context);
    const { state } = await fill(broken);
    await stopAndDamage(broken);

    const output = await runScript(await readAdvice(VERIFY, /Replace this one/, broken), broken);
    // A new member exits if the peer that it asks has not yet applied its addition. A read waits for that.
    for (const member of others) await readHeader(member);
    await broken.start(`export ${output.match(/^ETCD_\w+=.*/gm)?.join(' ')}; etcd --data-dir data`);
    await expectRecovered(broken, state);
  });

  it('restores three members from one backup', async (context) => {
    const members = await startEtcdCluster(context);
    const [first] = members;
    const { state, header } = await fill(first);
    await first.runClient('etcdctl snapshot save backup.db');
    for (const member of members) await readHeader(member);
    await Promise.all(members.map((member) => stopAndDamage(member, 'SIGKILL')));

    for (const member of members) {
      const commands = await readAdvice(VERIFY, /or set BACKUP to a backup/, member);
      await runScript(commands, { cwd: member.cwd, env: { BACKUP: join(first.cwd, 'backup.db') } });
    }
    await Promise.all(members.map((member) => member.start()));
    await expectFenced(first, header);
    for (const member of members) await expectRecovered(member, state);
  });

  it('warns of the v2 keys that etcd 3.6 refuses', async (context) => {
    const etcd = await createEtcd(context);
    Object.assign(etcd.settings, { ETCD_ENABLE_V2: 'true', ETCD_SNAPSHOT_COUNT: '1' });
    await etcd.start();
    await fetch(`${etcd.url}/v2/keys/leader?value=pg1`, { method: 'PUT' });
    await fill(etcd);
    await etcd.stop();

    const { code, stdout } = await raft(VERIFY, { cwd: etcd.cwd });
    expect([code, stdout]).toEqual([0, expect.stringContaining('has keys of the v2 API')]);
  });

  it('clears a CORRUPT alarm', async (context) => {
    const etcd = await startEtcd(context);
    const { state, header } = await fill(etcd);
    await etcd.call('maintenance/alarm', { action: 'ACTIVATE', alarm: 'CORRUPT', memberID: header.member_id });
    await etcd.stop();

    const commands = await readAdvice(VERIFY, /clear the alarm/, etcd);
    await etcd.start();
    await expect(put(etcd, 'refused', '')).rejects.toThrow('corrupt');
    await runWithEndpoint(commands, etcd);
    await expectRecovered(etcd, state);
  });

  it('restores the database of a kubeadm member', async (context) => {
    const etcd = await createEtcd(context);
    await installStaticPod(etcd);
    const { state, header } = await fill(etcd);
    await etcd.stop();
    rmSync(etcd.getPath('wal'), { recursive: true });

    await runWithWalDirectory(await readAdvice(['log', 'verify', etcd.dataDir], /restore this database/, etcd), etcd);
    await startStaticPod(etcd);
    await expectFenced(etcd, header);
    await expectRecovered(etcd, state);
  });
});

describe('raft log diff --alone, after quorum is lost', () => {
  const readRecovery = (etcd: Etcd) => readAdvice(['log', 'diff', '--alone', etcd.dataDir], /:$/, etcd);

  it('forces a new cluster', async (context) => {
    const etcd = await startEtcd(context);
    const { state, header } = await fill(etcd);
    await loseQuorum(etcd);

    await etcd.start(await readRecovery(etcd));
    expect((await readHeader(etcd)).cluster_id).toBe(header.cluster_id);
    await expectRecovered(etcd, state);
  });

  it('forces a new cluster in the manifest of a kubeadm member', async (context) => {
    const etcd = await createEtcd(context);
    await installStaticPod(etcd);
    const { state, header } = await fill(etcd);
    await loseQuorum(etcd);

    await runScript(await readRecovery(etcd), etcd);
    await startStaticPod(etcd);
    expect((await readHeader(etcd)).cluster_id).toBe(header.cluster_id);
    await expectRecovered(etcd, state);
  });

  it("restores a database that is ahead of the log's commit index", async (context) => {
    const etcd = await startEtcd(context);
    const { state, header } = await fill(etcd);
    await loseQuorum(etcd);
    eraseLastRecord(etcd);

    const commands = await readRecovery(etcd);
    expect(commands).toContain('etcdutl');
    await runScript(commands, etcd);
    await etcd.start();
    await expectFenced(etcd, header);
    await expectRecovered(etcd, state);
  });
});

describe('a member with --wal-dir', () => {
  const WAL_FLAG = ['--wal-dir', 'fast disk'];

  async function startWithWalDirectory(context: TestContext) {
    const etcd = await createEtcd(context);
    etcd.settings.ETCD_WAL_DIR = 'fast disk';
    await etcd.start();
    return { etcd, ...(await fill(etcd)) };
  }

  it('is salvaged with that log, and restored', async (context) => {
    const { etcd, state, header } = await startWithWalDirectory(context);
    await stopAndDamage(etcd);

    await salvageAndRestore([...VERIFY, ...WAL_FLAG], etcd);
    await etcd.start();
    await expectFenced(etcd, header);
    await expectRecovered(etcd, state);
  });

  it('is replaced without its old log', async (context) => {
    const [broken, ...others] = await startEtcdCluster(context);
    const { state } = await fill(broken);
    await stopAndDamage(broken);
    broken.settings.ETCD_WAL_DIR = 'fast disk';
    renameSync(broken.getPath('wal'), join(broken.cwd, 'fast disk'));

    const output = await runScript(await readAdvice([...VERIFY, ...WAL_FLAG], /Replace this one/, broken), broken);
    for (const member of others) await readHeader(member);
    await broken.start(`export ${output.match(/^ETCD_\w+=.*/gm)?.join(' ')}; etcd --data-dir data`);
    await expectRecovered(broken, state);
  });

  it('forces a new cluster from that log', async (context) => {
    const { etcd, state, header } = await startWithWalDirectory(context);
    await loseQuorum(etcd);

    const commands = await readAdvice(['log', 'diff', '--alone', 'data', ...WAL_FLAG], /:$/, etcd);
    await etcd.start(`unset ETCD_WAL_DIR\n${commands}`);
    expect((await readHeader(etcd)).cluster_id).toBe(header.cluster_id);
    await expectRecovered(etcd, state);
  });

  it('is restored only once its log is named, and does not apply that log again', async (context) => {
    const { etcd, state, header } = await startWithWalDirectory(context);
    await etcd.stop();

    const commands = await readAdvice(VERIFY, /restore this database/, etcd);
    await expect(runScript(commands, etcd)).rejects.toThrow('WAL_DIR: set it');
    await runWithWalDirectory(commands, etcd);
    await etcd.start();
    expect(Number((await readHeader(etcd)).revision)).toBe(Number(header.revision) + 1e9);
    await expectRecovered(etcd, state);
  });
});

describe('a database that has reached its quota', () => {
  it('accepts writes after the commands of raft log verify', async (context) => {
    const etcd = await createEtcd(context);
    const state = await startFull(etcd);
    await etcd.stop();

    const commands = await readAdvice(VERIFY, /Then free space/, etcd);
    await etcd.start();
    await runWithEndpoint(commands, etcd);
    await expectRecovered(etcd, state);
  });

  it('accepts writes after the commands of raft status', async (context) => {
    const etcd = await createEtcd(context);
    const state = await startFull(etcd);

    const advice = await readAdvice(['status', '--endpoints', etcd.url], /Writes are refused/, etcd);
    await runScript(advice.replace(/^ *If the keys themselves .*/m, ''), etcd);
    await expectRecovered(etcd, state);
  });
});

async function fill(etcd: Etcd) {
  await writeHistory(etcd);
  return { state: await readState(etcd), header: await readHeader(etcd) };
}

/** The commands ask for this variable if the database has no client URLs, as with etcd 3.5.16. */
function runWithEndpoint(commands: string, { cwd, url }: Etcd): Promise<string> {
  return runScript(commands, { cwd, env: { ENDPOINT: url } });
}

/** The commands ask for this variable if `raft` has not found the log. */
function runWithWalDirectory(commands: string, etcd: Etcd): Promise<string> {
  return runScript(commands, { cwd: etcd.cwd, env: { WAL_DIR: etcd.settings.ETCD_WAL_DIR ?? etcd.getPath('wal') } });
}

async function salvageAndRestore(args: readonly string[], etcd: Etcd): Promise<void> {
  const { stdout } = await raft(args, { cwd: etcd.cwd });
  const blocks = [/salvage what is left/, /Then restore that file/].map((heading) => findCommands(stdout, heading));
  const env = { NODE: process.execPath, RAFT: join(import.meta.dirname, '../../../bin/run.js') };
  await runScript(`raft() { "$NODE" "$RAFT" "$@"; }\n${blocks.join('')}`, { cwd: etcd.cwd, env });
}

async function stopAndDamage(etcd: Etcd, signal?: NodeJS.Signals): Promise<void> {
  await etcd.stop(signal);
  truncateSync(etcd.getPath('snap/db'), 2 * 4096);
}

/** Adds a second voter that never starts, and stops the first. */
async function loseQuorum(etcd: Etcd): Promise<void> {
  await etcd.call('cluster/member/add', { peerURLs: [await unusedUrl()] });
  await etcd.stop();
}

/** The last record of the log has the latest commit index. etcd does not always sync it, so a crash can lose it. */
function eraseLastRecord(etcd: Etcd): void {
  const path = etcd.getPath('wal/0000000000000000-0000000000000000.wal');
  const bytes = readFileSync(path);
  let last = 0;
  // A record follows its 8-byte length, and is padded to a multiple of 8 bytes.
  for (let next = 0; bytes.readUInt32LE(next) > 0; next += 8 + 8 * Math.ceil(bytes.readUInt32LE(next) / 8)) last = next;
  writeFileSync(path, bytes.fill(0, last));
}

/** Starts a member whose old revisions exceed its quota, and returns its state. */
async function startFull(etcd: Etcd): Promise<object> {
  await etcd.start();
  for (let i = 0; i < 20; i++) await put(etcd, 'large', `${i}`.padEnd(100_000));
  await etcd.stop();
  etcd.settings.ETCD_QUOTA_BACKEND_BYTES = '1000000';
  await etcd.start();
  await expect(put(etcd, 'refused', '')).rejects.toThrow('database space exceeded');
  return readState(etcd);
}

/** Starts a member with kubeadm's paths, below its working directory. */
async function installStaticPod(etcd: Etcd): Promise<void> {
  etcd.dataDir = 'var/lib/etcd';
  const path = join(etcd.cwd, MANIFEST);
  const command = ['etcd', `--data-dir=${etcd.dataDir}`, `--name=${etcd.name}`];
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, stringify({ apiVersion: 'v1', kind: 'Pod', spec: { containers: [{ name: 'etcd', command }] } }));
  await startStaticPod(etcd);
}

/** Runs the command in the manifest, as the kubelet would. */
function startStaticPod(etcd: Etcd): Promise<void> {
  return etcd.start(parse(readFileSync(join(etcd.cwd, MANIFEST), 'utf8')).spec.containers[0].command.join(' '));
}
