import { execFile, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

const SCENARIO = fileURLToPath(new URL('../../support/pods/scenario.ts', import.meta.url));

/** All processes of the pid namespace die with its first one, and the mounts and links go with them. */
const NAMESPACES = ['--user', '--map-root-user', '--net', '--mount-proc', '--pid', '--fork', '--kill-child'];

const CHECK = 'ip link add type bridge && ip link add type veth && nsenter -V && unshare --uts hostname raft-0';

it('the pods of the StatefulSet keep one cluster and all writes, and wait if two volumes are lost', async (test) => {
  const { status, stderr, error } = spawnSync('unshare', [...NAMESPACES, 'sh', '-c', CHECK], { encoding: 'utf8' });
  if (status !== 0) test.skip(`namespaces are not permitted here: ${error?.message ?? stderr.trim()}`);
  const directory = temporaryDirectory();
  const tls = join(directory, 'tls');
  await raft(['tls', 'init', tls]);
  const owners = [['admin', '--role', 'admin'], ...['1', '2', '3', '4', '5'].map((id) => ['--node', id])];
  await Promise.all(owners.map((owner) => raft(['tls', 'issue', ...owner, '--ca', tls], { cwd: tls })));

  const scenario = promisify(execFile)('unshare', [
    ...NAMESPACES,
    process.execPath,
    '--import',
    'tsx',
    SCENARIO,
    directory,
  ]);
  onTestFinished(() => void scenario.child.kill('SIGKILL'));

  expect((await scenario).stdout.trim().split('\n')).toEqual([
    'first start',
    'up to five',
    'down to three',
    'up again onto the old volumes',
    'rolling restart',
    'all addresses changed',
    'one volume lost',
    'one volume damaged',
    'pod 0 empty and cut off',
    'two volumes lost',
  ]);
});
