import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { findLog } from '../../../src/cli/log/find-log.ts';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';

it('names the nodes of the cluster to whoever names none of them', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'raft-find-log-'));
  onTestFinished(() => rm(dir, { recursive: true, force: true }));
  await createCluster(join(dir, 'cluster'), { machine: 'kv', ports: [7600, 7601, 7602] });
  await expect(findLog('nod3.log', join(dir, 'cluster'), () => {})).rejects.toMatchObject({
    code: 'no-such-file',
    message: 'nod3.log does not exist.',
    suggestions: ['Use a log file, a data directory, or a node: node1, node2, node3.'],
  });
  await expect(findLog('nod3.log', dir, () => {})).rejects.toMatchObject({
    suggestions: [expect.stringContaining('--dir')],
  });
});

it('names the nodes, and how to name one, to whoever names the directory of their cluster', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'raft-find-log-'));
  onTestFinished(() => rm(dir, { recursive: true, force: true }));
  const cluster = join(dir, 'cluster');
  await createCluster(cluster, { machine: 'kv', ports: [7600, 7601, 7602] });
  await expect(findLog(cluster, undefined, () => {})).rejects.toMatchObject({
    code: 'no-such-file',
    message: `${cluster} is a cluster directory, not a log.`,
    suggestions: [`Use the directory of one node, such as ${quoteShellArg(join(cluster, 'node1'))}.`],
  });
});
