import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { LEVEL_MAX } from '../../../src/raft/model/level.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';
import { startRaft } from './runner.ts';

it('a cluster starts without the node whose certificate has expired, and says what helps', async () => {
  await using cluster = await TestCluster.create();
  await cluster.do(`cluster up -n 3 --tls --base-port ${cluster.basePort} --detach`, 'cluster down');
  const tls = join(cluster.dir, 'tls');
  const expire = async (node: string) => {
    const { id } = await cluster.node(node);
    const expired = { name: id, role: 'peer', hosts: [], days: -0.01 } as const;
    await CertificateAuthority.open(tls).issueFile(`node-${id}`, expired);
  };
  await expire('node3');
  const why =
    /node3 is running, but cannot join the cluster\. .*: its certificate or that of its CA has expired, according to this host's clock \(\S+\)\.\n.*\n {2}raft tls renew \S+tls\n/;

  expect(await cluster.run('cluster', 'up', '--detach')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^node3 +no answer /m),
    stderr: expect.stringMatching(why),
  });
  await cluster.do('kv put color blue', 'cluster stop node3');
  expect(await cluster.run('cluster', 'start', 'node3')).toMatchObject({
    code: 69,
    stderr: expect.stringMatching(why),
  });

  const { stdout } = await cluster.run('status');
  expect(stdout).toContain(`its certificate or that of its CA has expired.\n  raft tls renew ${tls}\n`);
  expect(stdout).not.toContain('config add');

  await cluster.do('cluster down');
  await expire('node2');
  expect(await cluster.run('cluster', 'up', '--detach')).toMatchObject({
    code: 69,
    stderr: expect.stringMatching(
      /^Error: node2 is running, but cannot join the cluster\. .*\n.*\n {2}raft tls renew /,
    ),
  });
});

it('a cluster starts without the node that has lost its data, and does not call it a follower', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.put({ color: 'blue' });
  await cluster.do('cluster down');
  await rm((await cluster.node('node2')).dataDir, { recursive: true });

  expect(await cluster.run('cluster', 'up', '--detach')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^node2 +stopped +- /m),
    stderr: expect.stringMatching(/^node2 exited with code 65 .*\n.*node2 is empty, but/),
  });
});

it('a new cluster has all features even if its first leader was replaced before the last node started', async () => {
  await using cluster = await TestCluster.create();
  const gate = join(dirname(cluster.dir), 'gate');
  const preload = `${gate}.mjs`;
  await writeFile(gate, '');
  await writeFile(
    preload,
    `import { existsSync } from 'node:fs';
    import { setTimeout as delay } from 'node:timers/promises';
    while (process.argv.includes('--name=node3') && existsSync(${JSON.stringify(gate)})) await delay(20);`,
  );
  const up = startRaft(
    ['cluster', 'up', '-n', '3', '--base-port', cluster.basePort, '--detach', '--dir', cluster.dir],
    {
      env: { NODE_OPTIONS: `--import=${preload}` },
    },
  );
  onTestFinished(async () => void (await up.ended));
  await eventually('the cluster is created', async () => existsSync(join(cluster.dir, 'cluster.json')));
  await cluster.leader();
  await cluster.put({ color: 'blue' });
  const { term } = await cluster.leader();
  using client = await cluster.connect();
  await eventually('another node leads', async () => {
    // On a busy machine, a transfer may take too long.
    await client.transferLeadership(null).catch(() => {});
    return (await cluster.leader()).term > term;
  });
  expect(await cluster.leader()).toMatchObject({ level: 0 });

  await rm(gate);

  expect(await up.ended).toMatchObject({ code: 0, stderr: '' });
  expect(await cluster.leader()).toMatchObject({ level: LEVEL_MAX });
});
