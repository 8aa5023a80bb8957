import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isRunning } from '../../../src/cli/lock/processes.ts';
import { HISTORY_BYTES_MAX } from '../../../src/lib/limits.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, shareCluster, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startInTest, startRaft, unusedUrl } from '../commands/runner.ts';

function startWatch(cluster: RealCluster, ...args: string[]) {
  const cwd = temporaryDirectory();
  const server = cluster.nodes.map(({ url }) => url).join(',');
  const env = { NODE: process.execPath, RAFT: THIS_PROGRAM };
  const watch = startRaft(['kv', 'watch', '--server', server, '--timeout', '3', ...args], { cwd, env });
  onTestFinished(async () => {
    watch.child.kill('SIGTERM');
    await watch.ended;
  });
  return { ...watch, cwd };
}

it('a command sees the last change through a failover, an outage and a rollback, and never overlaps', async () => {
  const cluster = await RealCluster.start(3);
  await Promise.all(Array.from({ length: 100 }, () => cluster.client.put('app/key', 'first')));
  const script = `mkdir running || touch overlap
    value=$("$NODE" "$RAFT" kv get app/key); status=$?
    echo "$value" >> seen
    while [ -e hold ]; do sleep 0.02; done
    rmdir running; exit $status`;
  const watch = startWatch(cluster, '--prefix', 'app/', '--', 'sh', '-c', script);
  const readSeen = () => readFileSync(join(watch.cwd, 'seen'), 'utf8').trim().split('\n');
  const waitFor = (value: string) => eventually(`the command reads ${value}`, () => readSeen().includes(value));
  const put = (value: string) => eventually(`${value} is written`, () => cluster.client.put('app/key', value));
  await waitFor('first');

  await eventually('the run ends', () => !existsSync(join(watch.cwd, 'running')));
  writeFileSync(join(watch.cwd, 'hold'), '');
  await put('held');
  await waitFor('held');
  const leader = await cluster.leader();
  await cluster.kill(leader);
  for (const value of ['merged', 'failover']) await put(value);
  rmSync(join(watch.cwd, 'hold'));
  await waitFor('failover');
  expect(readSeen()).not.toContain('merged');

  for (const node of cluster.running()) await cluster.kill(node);
  await watch.line(/^Reconnecting: /);
  for (const node of cluster.nodes) cluster.restart(node);
  await put('outage');
  await waitFor('outage');

  // The new watch begins after this write, so only the rollback itself can cause the run.
  await eventually('the run ends', () => !existsSync(join(watch.cwd, 'running')));
  const { clusterId } = await cluster.client.status((await cluster.leader()).url);
  watch.child.kill('SIGSTOP');
  try {
    for (const node of cluster.nodes) await cluster.kill(node);
    for (const node of cluster.nodes) {
      rmSync(node.dataDir, { recursive: true });
      cluster.restart(node, ['--peers', cluster.peers, '--cluster-id', clusterId]);
    }
    await raft(['kv', 'put', 'app/key', 'rollback', '--timeout', '60', '--server', (await cluster.leader()).url]);
  } finally {
    watch.child.kill('SIGCONT');
  }
  await waitFor('rollback');
  expect(existsSync(join(watch.cwd, 'overlap'))).toBe(false);
});

describe('with one node', () => {
  const getCluster = shareCluster((atEnd) => RealCluster.start(1, undefined, { atEnd }));

  it('reports and repeats a failed run, passes a stop signal on, and waits', async () => {
    const script = `[ -e failed ] || { touch failed; exit 127; }
      trap 'sleep 0.2; touch cleaned; exit 1' TERM; echo "ready $*"; while :; do sleep 0.02; done`;
    const watch = startWatch(getCluster(), '--', '-key', '--', 'sh', '-c', script, 'sh', '--json', '--', '--help');
    expect(await watch.line(/^ready/)).toBe('ready --json -- --help');
    const wasCleanedAtExit = new Promise((resolve) =>
      watch.child.on('exit', () => resolve(existsSync(join(watch.cwd, 'cleaned')))),
    );
    watch.child.kill('SIGTERM');
    expect(await wasCleanedAtExit).toBe(true);
    const { code, stderr } = await watch.ended;
    expect(code).toBe(143);
    expect(stderr.match(/^The command failed.*/gm)).toEqual(['The command failed (127). It runs again within 1s.']);
  });

  it('runs again after the history was compacted, and is not stopped by SIGUSR2', async () => {
    const cluster = getCluster();
    const watch = startWatch(cluster, 'key', '--', 'sh', '-c', 'echo run >> runs; echo "run $(grep -c . runs)"');
    await watch.line(/^run 1$/);
    const reconnecting = watch.line(/^Reconnecting: Changes since index \d+ are no longer available/);
    watch.child.kill('SIGSTOP');
    try {
      const node = await cluster.leader();
      await cluster.kill(node);
      cluster.restart(node);
      await cluster.leader();
      const value = 'x'.repeat(500_000);
      for (let bytes = 0; bytes < 1.1 * HISTORY_BYTES_MAX; bytes += value.length)
        await cluster.client.put('key', value);
    } finally {
      watch.child.kill('SIGCONT');
    }
    const secondRun = watch.line(/^run 2$/);
    await reconnecting;
    watch.child.kill('SIGUSR2');
    await secondRun;
    await Promise.all([watch.line(/^run 3$/), cluster.client.put('key', 'new')]);
  });

  it('ends its command if it is killed, but not what an earlier run has left behind', async () => {
    const cluster = getCluster();
    const script = `[ -e first ] && { echo "second $$"; exec sleep 300; }
      touch first; sleep 300 >/dev/null 2>&1 & echo "first $!"`;
    const watch = startWatch(cluster, 'killed', '--', 'sh', '-c', script);
    const readPid = async (run: string) => Number((await watch.line(new RegExp(`^${run} `))).split(' ')[1]);
    const service = await readPid('first');
    onTestFinished(() => void process.kill(service));
    const [running] = await Promise.all([readPid('second'), cluster.client.put('killed', '1')]);

    watch.child.kill('SIGKILL');

    await eventually('the command ends', () => !isRunning(running));
    expect(isRunning(service)).toBe(true);
  });

  it('waits for a cluster that has yet to start', async () => {
    const cluster = await RealCluster.start(1);
    const node = await cluster.leader();
    await cluster.kill(node);
    const watch = startInTest(['kv', 'watch', 'key', '--server', node.url, '--', 'echo', 'ran']);
    await watch.line(/^Reconnecting: /);

    cluster.restart(node);

    expect(await watch.line(/^ran$/)).toBe('ran');
  });

  it.each([
    ['./missing', 127],
    ['/dev/null', 126],
  ])('exits if the first run of %s cannot start', async (program, code) => {
    expect(await startWatch(getCluster(), 'key', '--', program).ended).toMatchObject({ code });
  });

  it.each(['-- true', 'true --', '--prefix true --'])('%s still prints the changes of a key', async (line) => {
    await getCluster().client.put('true', 'value');
    const { ended } = startWatch(getCluster(), '--from', '1', '--count', '1', ...line.split(' '));
    expect(await ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/^\d+ put true value\n$/) });
  });
});

it.each(['--count=1', '--from=1', '--json'])('%s with a command is a usage error', async (flag) => {
  const { code, stdout, stderr } = await raft(['kv', 'watch', 'key', flag, '--', 'true']);
  expect([code, stdout + stderr]).toEqual([2, expect.stringContaining('cannot be used with a command')]);
});

it('runs nothing if the watch cannot begin within --timeout', async () => {
  const ended = await raft([
    'kv',
    'watch',
    'key',
    '--server',
    await unusedUrl(),
    '--timeout',
    '1',
    '--',
    'echo',
    'ran',
  ]);
  expect(ended).toMatchObject({ code: 69, stdout: '' });
});

it.each([
  ['app/', 2, 'put --prefix before app/'],
  ['app/ -- true', 2, 'put --prefix before app/'],
  ['-- ./reload.sh', 2, 'Name what to watch'],
  ['-- sh reload.sh', 2, 'Name what to watch'],
  ['--exact app/', 69, ''],
  ['--exact -- key', 69, ''],
  ['-- -key', 69, ''],
])('kv watch %s exits with %i', async (line, code, text) => {
  const ended = await raft(['kv', 'watch', '--server', await unusedUrl(), ...line.split(' ')]);
  expect(ended).toMatchObject({ code, stderr: expect.stringContaining(text) });
});
