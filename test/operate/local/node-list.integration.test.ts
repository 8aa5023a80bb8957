import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { addToClusterFile, removeFromClusterFile } from '../../../src/operate/local/node-list.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

// Mounting overlayfs needs privileges. It refuses to rename a directory of a container's image.
vi.mock('../../../src/lib/sys/platform/files.ts', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  async renameWhenFree(from: string, to: string) {
    if (statSync(from).isDirectory()) throw Object.assign(new Error('cross-device link'), { code: 'EXDEV' });
    renameSync(from, to);
  },
}));

it("a removed node's name can be used again on overlayfs, and its data is kept", async () => {
  const cluster = await createCluster(join(temporaryDirectory(), 'cluster'), { machine: 'kv', ports: [7600, 7601] });
  const { id, name, dataDir } = requirePresent(cluster.nodes[1], 'the second node');
  mkdirSync(join(dataDir, 'log'), { recursive: true });
  writeFileSync(join(dataDir, 'log/segment'), 'kept');
  await removeFromClusterFile(cluster, [id]);

  await addToClusterFile(cluster, { name, joins: 'learner' });

  expect(readFileSync(`${dataDir}-removed-${id}/log/segment`, 'utf8')).toBe('kept');
  expect(existsSync(dataDir)).toBe(false);
});
