import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { requireCluster } from '../../../src/operate/local/cluster-file.ts';
import { fetchStatusForHost } from '../../support/raw-client.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { startRaft } from './runner.ts';

async function askForOtherHost({ dir }: TestCluster): Promise<readonly number[]> {
  const { nodes } = await requireCluster(dir);
  return Promise.all(nodes.map(({ url }) => fetchStatusForHost(Number(new URL(url).port), 'other.example')));
}

it('a new local cluster refuses other hosts, also on a node that is added later', async () => {
  await using cluster = await TestCluster.create('raft-data');
  expect(await cluster.run('cluster', 'up', '-n', '1', '--base-port', '0', '-d')).toMatchObject({ code: 0 });
  expect(await cluster.run('cluster', 'add')).toMatchObject({ code: 0 });
  expect(await askForOtherHost(cluster)).toEqual([403, 403]);

  const file = join(cluster.dir, 'cluster.json');
  writeFileSync(file, readFileSync(file, 'utf8').replace('"localhost"', '"localhost", "other.example",'));
  const { stderr } = await cluster.run('cluster', 'start');
  expect(stderr).toMatch(/^Warning: .* line 7, column 3\..*\nWarning: Replaced .*cluster\.json\.damaged\.\n$/);
});

it('a node serves only its own and the listed names, also after a restart', async () => {
  const [port = 0] = await reservePorts(1);
  const flags = [
    '--id=2',
    `--listen=127.0.0.1:${port}`,
    `--advertise=http://own.example:${port}`,
    '--allowed-hosts=proxy.example',
  ];
  const dataDir = temporaryDirectory();
  for (const args of [
    [dataDir, ...flags],
    // The list is saved, and the cluster still has the node's name.
    [dataDir, `--advertise=http://127.0.0.1:${port}`],
  ]) {
    const node = startRaft(['node', 'run', '--data-dir', ...args]);
    onTestFinished(() => void node.child.kill('SIGKILL'));
    await node.line(/listens on/);
    const statuses = ['own.example', 'proxy.example', 'other.example'].map((host) => fetchStatusForHost(port, host));
    expect(await Promise.all(statuses)).toEqual([200, 200, 403]);
    node.child.kill('SIGKILL');
    await once(node.child, 'exit');
  }
});
