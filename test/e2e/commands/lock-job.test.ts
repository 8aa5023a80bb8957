import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { THIS_PROGRAM } from '../../support/real-cluster.ts';
import { areGone, TestCluster } from './cluster-runner.ts';
import { type RunOptions, startRaft } from './runner.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.up(1);
});

afterAll(() => cluster[Symbol.asyncDispose]());

const buildArgs = (flags: string) => ['lock', ...flags.split(' '), '--timeout', '60', '--dir', cluster.dir, '--'];

function lock(flags: string, command: readonly string[], options: RunOptions = {}) {
  const running = startRaft([...buildArgs(`${flags} --ttl 1m`), ...command], { group: 'own', ...options });
  onTestFinished(() => void running.child.kill('SIGKILL'));
  return running;
}

/** Prints the signals that it gets, and exits on SIGUSR2. */
const REPORTER = `for (const name of ['SIGTERM', 'SIGHUP', 'SIGUSR1']) process.on(name, () => console.log(name));
  process.on('SIGUSR2', () => process.exit(0));
  setInterval(() => {}, 1000);
  console.log('ready');`;

/** Starts `REPORTER`, and waits until signals are relayed. */
async function startReporter(name: string, wrapper: readonly string[] = []) {
  const running = lock(name, [...wrapper, process.execPath, '-e', REPORTER]);
  await running.line(/ready/);
  const send = async (signal: NodeJS.Signals, target: 'group' | 'process') => {
    const reported = running.line(new RegExp(signal));
    process.kill((target === 'group' ? -1 : 1) * Number(running.child.pid), signal);
    await reported;
  };
  return { ...running, send };
}

describe('the command of raft lock', () => {
  it.each([
    ['in the same process group', []],
    ['in a process group of its own', ['setsid']],
  ])('gets each signal once %s', async (_, wrapper) => {
    const job = await startReporter('once', wrapper);
    await job.send('SIGUSR1', 'process');
    await job.send('SIGTERM', 'group');
    await job.send('SIGHUP', 'process');
    job.child.kill('SIGUSR2');
    expect(await job.ended).toMatchObject({ code: 0, stdout: 'ready\nSIGUSR1\nSIGTERM\nSIGHUP\n' });
  });

  it('keeps the lock while the worker of a killed shell cleans up', async () => {
    const job = await startReporter('cleanup', ['sh', '-c', '"$@"; echo finished', 'sh']);
    await job.send('SIGTERM', 'process');
    expect((await lock('cleanup --try', ['true']).ended).code).toBe(3);
    expect((await lock('cleanup --try --at-most-every 1h', ['false']).ended).code).toBe(0);
    job.child.kill('SIGUSR2');
    expect(await job.ended).toMatchObject({ code: 143, stdout: 'ready\nSIGTERM\n' });
  });

  it('leaves its service running if SIGHUP did not stop it', async () => {
    const job = lock('reload', ['sh', '-c', 'trap "exit 0" HUP; sleep 100 >&- 2>&- & echo $!; wait']);
    const pid = Number(await job.line(/^\d+$/));
    onTestFinished(() => void process.kill(pid, 'SIGKILL'));
    job.child.kill('SIGHUP');
    expect([(await job.ended).code, areGone([pid])]).toEqual([0, false]);
  });

  it('ignores SIGHUP under nohup', async () => {
    const job = lock('nohup', ['sh', '-c', 'kill -HUP 0; echo alive'], { env: { _: '/usr/bin/nohup' } });
    expect(await job.ended).toMatchObject({ code: 0, stdout: 'alive\n' });
  });

  it('does not count a command that cannot start as a run under nohup', async () => {
    const run = (...command: string[]) =>
      lock('typo --at-most-every 20h', command, { env: { _: '/usr/bin/nohup' } }).ended;
    expect([(await run('no-such-program')).code, (await run(cluster.dir)).code]).toEqual([127, 126]);
    expect(await run('echo', 'ran')).toMatchObject({ code: 0, stdout: 'ran\n' });
  });

  it.each([
    ['argument', '"$@" echo "$(printf "\\351")"'],
    ['variable "X"', 'X=$(printf "\\351") "$@" echo'],
  ])('does not run if the %s is not UTF-8', (subject, script) => {
    const args = ['-c', script, 'sh', process.execPath, THIS_PROGRAM, ...buildArgs('bytes')];
    const ended = spawnSync('sh', args, { encoding: 'utf8' });
    expect(ended).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining(subject) });
  });

  it('does not run without its guard', async () => {
    const preload = join(cluster.dir, 'fail-guard.cjs');
    writeFileSync(preload, "if (process.argv[2] === 'guard') process.exit(1);");
    const job = lock('unguarded', ['echo', 'ran'], { env: { NODE_OPTIONS: `--require ${preload}` } });
    expect(await job.ended).toMatchObject({ stdout: '', stderr: expect.stringContaining('guard process did not') });
  });

  it('runs at most once in an interval, counted from a real start', async () => {
    const run = (...command: string[]) => lock('nightly --at-most-every 20h', command).ended;
    expect((await run('no-such-program')).code).toBe(127);
    expect((await run('false')).code).toBe(1);
    expect(await run('echo', 'ran')).toMatchObject({ code: 0, stdout: '', stderr: '' });
    await cluster.do('kv delete raft/last-run/nightly');
    expect((await run('echo', 'ran \ufffd')).stdout).toBe('ran \ufffd\n');
  });

  it('runs on a tick that is a little early', async () => {
    await cluster.do(`kv put raft/last-run/hourly ${new Date(Date.now() - 3_545_000).toISOString()}`);
    expect((await lock('hourly --at-most-every 1h', ['echo', 'ran']).ended).stdout).toBe('ran\n');
  });
});
