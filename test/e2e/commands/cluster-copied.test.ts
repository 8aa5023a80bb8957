import { cp, readFile, rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { areGone, TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

/** Copies a directory that is in use. A socket cannot be copied. */
function copyDirectory(from: string, to: string): Promise<void> {
  return cp(from, to, { recursive: true, filter: (path) => !path.endsWith('.socket') });
}

describe.runIf(process.platform === 'linux')('a copy of a running node', () => {
  it('makes down and stop refuse if it has replaced the original, with advice that keeps later writes', async () => {
    await using cluster = await TestCluster.create();
    await using restored = await TestCluster.create();
    await cluster.do('cluster up -n 1 --tls --base-port 0 --detach');
    const { dataDir } = await cluster.node('node1');
    const pid = requirePresent((await cluster.pids())[0], 'the pid of node1');
    const [alias, snapshot] = [`${cluster.dir}.link`, `${cluster.dir}.snapshot`];
    await symlink(cluster.dir, alias);
    await cluster.do('cluster pause node1');
    await copyDirectory(dataDir, `${dataDir}.copy`);
    await cluster.do('cluster resume node1');
    await cluster.put({ written: 'after the copy' });
    // A running node would exit if it checked its lock between the two renames.
    await cluster.do('cluster pause node1');
    try {
      await rename(dataDir, `${dataDir}.old`);
      await rename(`${dataDir}.copy`, dataDir);
      process.kill(pid, 'SIGCONT');

      const advice = new RegExp(
        `snapshot save FILE .*kill -9 ${pid}\\n.*cluster down .*aside.* -n 1 --restore FILE --tls --dir `,
        's',
      );
      const refusal = { code: 73, stderr: expect.stringMatching(advice) };
      expect(await cluster.run('cluster', 'down')).toMatchObject(refusal);
      expect(await raft(['cluster', 'stop', 'node1', '--dir', alias])).toMatchObject(refusal);
      await cluster.do(`snapshot save ${snapshot}`);
    } finally {
      if (!areGone([pid])) process.kill(pid, 'SIGKILL');
    }
    await eventually('node1 has exited', async () => areGone([pid]));
    await cluster.do('cluster down');
    await restored.do(`cluster up -n 1 --restore ${snapshot} --tls --base-port 0 --detach`);

    expect(await restored.get('written')).toBe('after the copy');
  });

  it('can be taken down at another path without affecting the original', async () => {
    await using original = await TestCluster.up(1);
    await using copy = await TestCluster.create();
    await original.do('cluster pause node1');
    await copyDirectory(original.dir, copy.dir);
    await original.do('cluster resume node1');

    await copy.do('cluster down');

    expect(await original.process('node1')).toMatchObject({ state: 'running' });
  });
});

describe('a copy of a cluster directory, while the original runs', () => {
  let original: TestCluster;
  let copy: TestCluster;
  const SHADOWED = 'are stopped, and other nodes answer at their ports';

  beforeAll(async () => {
    original = await TestCluster.up(1);
    copy = await TestCluster.create();
    await original.put({ key: 'original' });
    await original.do('cluster pause node1');
    await copyDirectory(original.dir, copy.dir);
    await original.do('cluster resume node1');
  });

  afterAll(async () => {
    await copy[Symbol.asyncDispose]();
    await original[Symbol.asyncDispose]();
  });

  it.each([
    'kv delete --prefix k',
    'config remove node1',
    'node may-stop node1 --release',
    'cluster add',
    'node rejoin node1',
  ])('refuses %s, and names --server', async (command) => {
    const { url } = await original.node('node1');
    const refusal = { code: 78, stderr: expect.stringMatching(`^Error: .*${SHADOWED}.*\\n.* --server ${url}\\n`) };

    expect(await copy.run(...command.split(' '))).toMatchObject(refusal);
    expect(await original.get('key')).toBe('original');
    expect(await readFile(join(copy.dir, 'cluster.json'))).toEqual(await readFile(join(original.dir, 'cluster.json')));
  });

  it.each(['kv get key', 'kv delete --prefix k --dry-run', 'status'])('warns of %s', async (command) => {
    const warning = { code: 0, stderr: expect.stringMatching(`^Warning: .*${SHADOWED}`) };
    expect(await copy.run(...command.split(' '))).toMatchObject(warning);
  });

  it('is not advised to start the other nodes', async () => {
    const advice = { code: 73, stderr: expect.stringContaining('first stop the running cluster') };
    expect(await copy.run('cluster', 'up', '--detach')).toMatchObject(advice);
  });
});
