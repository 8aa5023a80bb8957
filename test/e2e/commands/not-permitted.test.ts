import { spawnSync } from 'node:child_process';
import { chmod, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { asNobody, NOBODY } from './nobody.ts';
import { canReadCheckout, RUN } from './runner.ts';

/** A directory that is read-only for every user. */
async function lockedDirectory(name: string): Promise<string> {
  const parent = temporaryDirectory();
  await chmod(parent, 0o755);
  const path = join(parent, name);
  await mkdir(path);
  await chmod(path, 0o555);
  return path;
}

describe.runIf(canReadCheckout(NOBODY))('a user without permission', () => {
  it('starts a cluster from a directory that it cannot enter, as after sudo -u', async () => {
    await using cluster = await TestCluster.create();
    const closed = join(cluster.dir, '../closed');
    await mkdir(closed);
    await chmod(join(closed, '..'), 0o777);
    // Node enters `cwd` before it changes the user, and so does the shell before it closes the directory.
    const script = `chmod 0 . 2>/dev/null; exec "$@"`;
    const args = [process.execPath, RUN, 'cluster', 'up', '-dn1', '--base-port=0', `--dir=${cluster.dir}`];
    if ('uid' in NOBODY) await chmod(closed, 0o700);

    const { status, stderr } = spawnSync('sh', ['-c', script, 'sh', ...args], { ...NOBODY, cwd: closed });

    await chmod(closed, 0o700);
    expect(status, String(stderr)).toBe(0);
  });

  it("gets exit code 77 when starting another user's cluster", async () => {
    const dir = await lockedDirectory('raft-data');
    await chmod(dir, 0o755);
    await createCluster(dir, { machine: 'kv', ports: [17_601] });
    await chmod(dir, 0o555);
    for (const command of ['up', 'start']) {
      const { code, stderr } = asNobody('cluster', command, '--dir', dir);

      expect({ command, code }).toEqual({ command, code: 77 });
      expect(stderr).toContain('# shows the user to run this command as');
      expect(stderr).not.toContain('start the node again');
    }
  });

  it("gets exit code 77 when creating a cluster or a node in another user's directory", async () => {
    const dir = await lockedDirectory('theirs');
    const at = join(dir, 'new');

    const up = asNobody('cluster', 'up', '-n', '1', '--base-port', '0', '--dir', at);
    const node = asNobody('node', 'run', '--id', '1', '--data-dir', at, '--listen', '127.0.0.1:17601');

    expect([up.code, node.code]).toEqual([77, 77]);
    expect(up.stderr).toContain('Choose a directory that you can write to: --dir DIR');
  });
});
