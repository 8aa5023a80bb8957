import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';
import { type Etcd, startEtcd } from '../../interop/etcd.ts';
import { findCommands, runScript } from '../../interop/etcd-shell.ts';
import { encodeBase64, expectFenced, expectRecovered, put, readHeader, readState, writeHistory } from './etcd-data.ts';

const WAL = 'wal/0000000000000000-0000000000000000.wal';

interface Disaster {
  /** What is left to salvage. */
  readonly name: string;
  readonly flags?: readonly string[];
  damage(etcd: Etcd): Promise<void> | void;
}

const DISASTERS: readonly Disaster[] = [
  { name: 'the log alone', damage: (etcd) => rmSync(etcd.getPath('snap/db')) },
  { name: 'the database alone', damage: (etcd) => rmSync(etcd.getPath('wal'), { recursive: true }) },
  { name: 'the log and a damaged database', damage: (etcd) => zeroBlocks(etcd.getPath('snap/db'), 'app/3/50') },
  {
    name: 'a database without meta pages',
    async damage(etcd) {
      // A scan also finds deleted keys in freed pages, and which of those pages remain differs from run to run.
      await runScript('etcdutl defrag --data-dir data', etcd);
      rmSync(etcd.getPath('wal'), { recursive: true });
      zeroBlocks(etcd.getPath('snap/db'), Uint8Array.of(0xed, 0xda, 0x0c, 0xed));
    },
  },
  {
    name: 'an older backup and the end of the log',
    flags: ['--backup', 'backup.db'],
    damage(etcd) {
      rmSync(etcd.getPath('snap/db'));
      zeroBlocks(etcd.getPath(WAL), 'app/3/50');
    },
  },
];

it.for(DISASTERS)('etcd serves all data that is salvaged from $name', async ({ damage, flags = [] }, context) => {
  const etcd = await startEtcd(context);
  await writeHistory(etcd);
  await etcd.runClient('etcdctl snapshot save backup.db');
  await put(etcd, 'app/4/4', 'changed after the backup', '1');
  await etcd.call('kv/deleterange', { key: encodeBase64('app/5/5') });
  await enableAuthentication(etcd);
  await logIn(etcd, 'root');
  const [state, header] = [await readState(etcd), await readHeader(etcd)];
  await etcd.stop();
  await damage(etcd);

  const salvage = await raft(['log', 'salvage', 'data', ...flags, '--output', 'rescued.db'], { cwd: etcd.cwd });
  expect(salvage.code, salvage.stderr).toBe(salvage.stdout.includes('The backup is complete') ? 0 : 65);
  await runScript(findCommands(salvage.stdout, /^Wrote rescued.db/), etcd);
  // Unlike the restore, this runs bbolt's consistency check on every page.
  await runScript('etcdutl snapshot status rescued.db', etcd);
  etcd.dataDir = 'restored.etcd';
  await etcd.start();

  await expect(readHeader(etcd)).rejects.toThrow('user name is empty');
  await logIn(etcd, 'root');
  await expectFenced(etcd, header);
  await expectRecovered(etcd, state);
  await logIn(etcd, 'reader');
  expect(await etcd.call('kv/range', { key: encodeBase64('app/0/0') })).toMatchObject({ count: '1' });
  await expect(etcd.call('kv/range', { key: encodeBase64('large') })).rejects.toThrow('permission denied');
  await expect(put(etcd, 'app/0/0', '')).rejects.toThrow('permission denied');
});

async function enableAuthentication(etcd: Etcd): Promise<void> {
  for (const name of ['root', 'reader']) {
    await etcd.call('auth/role/add', { name });
    await etcd.call('auth/user/add', { name, password: `password of ${name}` });
    await etcd.call('auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'READ', key: encodeBase64('app/'), range_end: encodeBase64('app0') };
  await etcd.call('auth/role/grant', { name: 'reader', perm });
  await etcd.call('auth/enable');
}

async function logIn(etcd: Etcd, name: string): Promise<void> {
  const { token } = await etcd.call<{ token: string }>('auth/authenticate', { name, password: `password of ${name}` });
  etcd.token = token;
}

/** Zeroes each 4 KiB block in which `content` begins, so that no stale copy of a page survives either. */
function zeroBlocks(path: string, content: string | Uint8Array): void {
  const bytes = readFileSync(path);
  expect(bytes.indexOf(content)).not.toBe(-1);
  for (let offset = bytes.indexOf(content); offset >= 0; offset = bytes.indexOf(content)) {
    const start = offset - (offset % 4096);
    bytes.fill(0, start, start + 4096);
  }
  writeFileSync(path, bytes);
}
