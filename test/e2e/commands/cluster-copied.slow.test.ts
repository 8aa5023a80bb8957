import { cp, rename, symlink } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { areGone, eventually, TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

/** Copies a directory that is in use. A socket cannot be copied. */
function copyDirectory(from: string, to: string): Promise<void> {
  return cp(from, to, { recursive: true, filter: (path) => !path.endsWith('.socket') });
}

describe.runIf(process.platform === 'linux')('a copy of a running node', () => {
  it('makes down and stop refuse if it has replaced the original, until the node is killed', async () => {
    await using cluster = await TestCluster.up(1);
    const { dataDir } = await cluster.node('node1');
    const pid = requirePresent((await cluster.pids())[0], 'the pid of node1');
    const alias = `${cluster.dir}.link`;
    await symlink(cluster.dir, alias);
    // A running node would exit if it checked its lock between the two renames.
    await cluster.do('cluster pause node1');
    try {
      await copyDirectory(dataDir, `${dataDir}.copy`);
      await rename(dataDir, `${dataDir}.old`);
      await rename(`${dataDir}.copy`, dataDir);
      process.kill(pid, 'SIGCONT');

      const refusal = { code: 73, stderr: expect.stringContaining(`kill ${pid} `) };
      expect(await cluster.run('cluster', 'down')).toMatchObject(refusal);
      expect(await raft(['cluster', 'stop', 'node1', '--dir', alias])).toMatchObject(refusal);
      expect(areGone([pid])).toBe(false);
    } finally {
      if (!areGone([pid])) process.kill(pid, 'SIGKILL');
    }
    await eventually('node1 has exited', async () => areGone([pid]));

    await cluster.do('cluster down');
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
