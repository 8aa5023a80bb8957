import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { eventually } from '../../support/eventually.ts';
import { simulatePlatform } from '../../support/other-platform.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { areGone, TestCluster } from './cluster-runner.ts';
import { raft, startRaft } from './runner.ts';

/** Starts the only node of a local cluster on a simulated system. */
async function startCluster(platform: 'darwin' | 'win32') {
  const options = { cwd: temporaryDirectory(), env: simulatePlatform(platform) };
  const { dir, nodes, clusterId } = await createCluster(options.cwd, { machine: 'kv', ports: await reservePorts(1) });
  const { id, url, dataDir } = requirePresent(nodes[0], 'node1');
  const start = (...args: readonly string[]) => {
    const command = startRaft(args, options);
    onTestFinished(async () => {
      command.child.kill('SIGKILL');
      await command.ended;
    });
    return command;
  };
  const startNode = () =>
    start('node', 'run', `--id=${id}`, `--peers=${id}=${url}`, `--data-dir=${dataDir}`, `--cluster-id=${clusterId}`);
  const node = startNode();
  await node.line(/ listens on /);
  const editLock = (change: object) => {
    const path = join(dataDir, 'lock');
    const text = readFileSync(path, 'utf8');
    // Overwrite in place: the node would stop if it saw an empty lock.
    writeFileSync(path, JSON.stringify({ ...JSON.parse(text), ...change }).padEnd(text.length), { flag: 'r+' });
  };
  return { node, url, start, startNode, editLock, down: () => start('cluster', 'down', '--dir', dir).ended };
}

describe.each(['darwin', 'win32'] as const)('a temporary copy on %s', (platform) => {
  const createEnvironment = (temp: string) => ({ ...simulatePlatform(platform), TMPDIR: temp, TEMP: temp });

  it('is removed after Ctrl-C', async () => {
    const env = createEnvironment(temporaryDirectory());
    const { child, ended } = startRaft(['log', 'verify', '-'], { env, stdin: 'open' });
    onTestFinished(() => void child.kill('SIGKILL'));
    await eventually('the copy exists', async () => readdirSync(env.TMPDIR).length > 0);
    child.kill('SIGINT');
    await ended;
    expect(readdirSync(env.TMPDIR)).toEqual([]);
  });
});

describe.runIf(existsSync('/bin/ps'))('on macOS', () => {
  it('a node is still found after the boot time has shifted', async () => {
    const { node, startNode, editLock, down } = await startCluster('darwin');
    editLock({ bootId: '{ sec = 1790000000, usec = 150000 }' });
    node.child.kill('SIGSTOP');
    expect(await startNode().line(/already running| listens on /)).toContain(`as process ${node.child.pid}`);
    await down();
    expect((await node.ended).code).toBe(0);
  });

  it('raft lock stops an orphan of its command before it releases the lock', async () => {
    const { url, start } = await startCluster('darwin');
    const script = '(sleep 600 >/dev/null 2>&1 & echo $!); exec sleep 600';
    const lock = start('lock', 'job', '--server', url, '--', 'sh', '-c', script);
    const orphan = Number(await lock.line(/^\d+$/));
    onTestFinished(() => void (areGone([orphan]) || process.kill(orphan, 'SIGKILL')));
    lock.child.kill('SIGTERM');
    await lock.ended;
    expect(areGone([orphan])).toBe(true);
  });
});

describe('on Windows', () => {
  it('a node keeps its directory locked, and stops cleanly', async () => {
    const { node, startNode, down } = await startCluster('win32');
    expect((await startNode().ended).code).toBe(73);
    await down();
    expect(await node.ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/has stopped\n$/) });
  });

  it("a process that reuses a node's pid is not killed, and does not keep the directory locked", async () => {
    const { node, startNode, editLock, down } = await startCluster('win32');
    const other = spawn(process.execPath, ['-e', 'process.stdin.resume()']);
    onTestFinished(() => void other.kill());
    node.child.kill('SIGKILL');
    await node.ended;
    editLock({ pid: other.pid, token: 'without-pipe' });
    expect((await down()).code).toBe(0);
    await startNode().line(/ listens on /);
    expect(other.signalCode).toBeNull();
  });

  it('the exit code 1 of a killed node does not fail a cluster in which it was restarted', async () => {
    await using cluster = await TestCluster.create();
    const exitLikeWindows = encodeURIComponent("process.on('SIGUSR2', () => process.exit(1))");
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${exitLikeWindows}` };
    const up = startRaft(['cluster', 'up', '-n', '2', '--base-port', '0', '--dir', cluster.dir], { env });
    onTestFinished(() => void up.child.kill('SIGKILL'));
    await up.line(/Ctrl-C/);
    const pid = requirePresent((await cluster.pids())[0], 'node1');
    process.kill(pid, 'SIGUSR2');
    await eventually('node1 has exited', async () => areGone([pid]));
    await cluster.do('cluster start node1', 'cluster stop node2', 'cluster down');
    expect((await up.ended).code).toBe(0);
  });

  it.each(['cluster pause node1', 'cluster resume node1', 'chaos', 'lock job -- date'])(
    '%s is refused',
    async (line) => {
      const { code, stderr } = await raft(line.split(' '), {
        cwd: temporaryDirectory(),
        env: simulatePlatform('win32'),
      });
      expect(code).toBe(78);
      expect(stderr).toMatch(/^Error: [^.]* on Windows [^.]*\.\n$/);
    },
  );
});
