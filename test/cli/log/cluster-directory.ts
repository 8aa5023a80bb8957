import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';

export async function createClusterDirectory(): Promise<{ parent: string; dir: string }> {
  const parent = await mkdtemp(join(tmpdir(), 'raft-choose-log-'));
  onTestFinished(() => rm(parent, { recursive: true, force: true }));
  const dir = join(parent, 'cluster');
  await createCluster(dir, { machine: 'kv', ports: [7600, 7601] });
  return { parent, dir };
}
