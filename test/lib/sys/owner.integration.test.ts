import { chown, mkdir, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { writeFileAtomic } from '../../../src/lib/sys/atomic-write.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const SERVICE = { uid: 12_345, gid: 23_456 };

/** A directory of a service, in which root works. */
async function ofService(): Promise<string> {
  const path = join(temporaryDirectory(), 'service');
  await mkdir(path);
  await chown(path, SERVICE.uid, SERVICE.gid);
  return path;
}

/** Everything in a directory that does not belong to the service. */
async function lostTo(path: string): Promise<readonly string[]> {
  const names = await readdir(path, { recursive: true });
  expect(names).not.toEqual([]);
  const owners = await Promise.all(names.map((name) => stat(join(path, name))));
  return names.filter((_, at) => owners[at]?.uid !== SERVICE.uid || owners[at]?.gid !== SERVICE.gid);
}

describe.skipIf(process.getuid?.() !== 0)('what root creates in the directory of a service (needs root)', () => {
  it('belongs to the service: a file', async () => {
    const path = await ofService();
    await writeFileAtomic(join(path, 'backup'), ['a']);
    expect(await lostTo(path)).toEqual([]);
  });

  it('belongs to the service: certificates, which only their owner can read', async () => {
    const path = await ofService();
    const authority = await CertificateAuthority.create(join(path, 'new', 'tls'));
    const file = await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 1 });
    expect(await lostTo(path)).toEqual([]);
    expect((await stat(file)).mode & 0o777).toBe(0o600);
  });

  it('belongs to the service: the data of a node', async () => {
    const path = await ofService();
    const disk = await NodeDisk.create(join(path, 'node1'));
    await disk.mkdir('log');
    await (await disk.open('log/1', { create: true }))?.close();
    expect(await lostTo(path)).toEqual([]);
  });

  it('belongs to the service: a cluster', async () => {
    const path = await ofService();
    await createCluster(join(path, 'raft-data'), { machine: 'kv', ports: [7600] });
    expect(await lostTo(path)).toEqual([]);
  });

  it('stays with its owner if it was there before', async () => {
    const path = await ofService();
    const disk = await NodeDisk.create(path);
    await (await disk.open('own', { create: true }))?.close();
    await chown(join(path, 'own'), 1, 1);
    await (await disk.open('own', { create: true }))?.close();
    expect(await lostTo(path)).toEqual(['own']);
  });
});
