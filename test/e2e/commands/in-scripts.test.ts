import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { sleep } from '../../../src/lib/sys/sleep.ts';
import { eventually } from '../../support/eventually.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { TestCluster } from './cluster-runner.ts';
import { createEnvironment, raft, startInTest, unusedUrl } from './runner.ts';

const RUN = join(import.meta.dirname, '../../../bin/run.js');
const SLOW_GREP = ['--grep', String.raw`(\w+\s?)+=x`];

let cluster: TestCluster;
let project: string;

function openTerminal(args: readonly string[], wrapper: readonly string[] = []): PtyTerminal {
  const terminal = new PtyTerminal(args, { columns: 100, rows: 30, cwd: project, wrapper });
  onTestFinished(() => terminal.close());
  return terminal;
}

/** The tests share one node, which the first test starts. */
beforeAll(async () => {
  cluster = await TestCluster.create('raft-data');
  project = dirname(cluster.dir);
});

afterAll(() => cluster[Symbol.asyncDispose]());

it('simultaneous starts all succeed, another command waits for them, and the node keeps no file of theirs', async () => {
  const waiting = raft(['leader', 'show', '--wait', '2m', '--server', `127.0.0.1:${cluster.basePort}`]);
  const up = `"$0" "$1" cluster up -n 1 --base-port ${cluster.basePort} --detach --if-needed`;
  const script = `ulimit -n 1024; exec 200>script.lock 1023>script.lock; for i in 1 2 3; do { ${up} >/dev/null; echo $?; } & done; wait`;

  const starts = spawnSync('bash', ['-c', script, process.execPath, RUN], { cwd: project, env: createEnvironment() });

  expect(String(starts.stdout), String(starts.stderr)).toBe('0\n0\n0\n');
  expect(await waiting).toMatchObject({ code: 0, stdout: expect.stringContaining('node1 is the leader') });
  const [pid] = await cluster.pids();
  expect(String(spawnSync('ls', ['-l', `/proc/${pid}/fd`]).stdout)).toMatch(/^(?!.*script\.lock).*node1\.out/s);
  expect(readdirSync(cluster.dir)).not.toContain('.starting');
});

it('only --wait waits while nothing listens, and says when it gives up', async () => {
  const show = ['leader', 'show', '--server', await unusedUrl()];
  const [quick, waited] = await Promise.all([raft([...show, '--timeout', '3600']), raft([...show, '--wait', '1'])]);

  expect(quick).toMatchObject({ code: 69, stderr: expect.stringContaining('raft leader show --wait 60s') });
  expect(waited).toMatchObject({
    code: 69,
    stderr: expect.stringMatching(/^Error: Gave up after 1\.0 s\.(?!.*--wait)/s),
  });
});

it('an error in a subdirectory names the cluster above, and leaves it running', async () => {
  mkdirSync(join(project, 'src'));
  const down = await raft(['cluster', 'down'], { cwd: join(project, 'src') });

  expect(down).toMatchObject({ code: 66, stderr: expect.stringContaining(`raft cluster down --dir ${cluster.dir}\n`) });
  expect(await cluster.pids()).toHaveLength(1);
  for (const line of ['leader show --wait 0.1', 'log verify node1.log']) {
    const { stderr } = await raft(line.split(' '), { cwd: join(project, 'src') });
    expect(stderr).toContain(`raft ${line} --dir ${cluster.dir}\n`);
  }
  expect((await raft(['log', 'verify', 'node9'], { cwd: join(project, 'src') })).stderr).not.toContain(cluster.dir);
});

it.each([
  ['verify', /^node1 \(\d+\.log\): ok/m],
  ['repair', /^node1: nothing to repair/m],
])('log %s names a local node on a terminal, and its path in a pipe', async (command, expected) => {
  await openTerminal(['log', command, 'node1']).shows(expected);
  expect((await raft(['log', command, 'node1'], { cwd: project })).stdout).toContain(join(cluster.dir, 'node1'));
});

it('a piped listing warns once of values with several lines, and --keys leaves them out', async () => {
  await cluster.put({ 'tmp/a': 'first\nprod/db', 'tmp/b': 'x\ny' });
  const [all, keys] = await Promise.all([
    cluster.run('kv', 'list', 'tmp/'),
    cluster.run('kv', 'list', 'tmp/', '--keys'),
  ]);

  expect(all.stdout).toBe('tmp/a\tfirst\nprod/db\ntmp/b\tx\ny\n');
  expect(all.stderr).toMatch(/^Warning: .*"tmp\/a".*--keys or --json\.\n$/);
  expect(keys).toMatchObject({ stdout: 'tmp/a\ntmp/b\n', stderr: '' });
});

it('a condition that reads like a comparison gets a warning', async () => {
  const { code, stderr } = await cluster.run('kv', 'txn', '--if', 'a!=5', '--if', 'b==5', '--if', 'c=5');

  expect(code).toBe(3);
  expect(stderr.match(/^Warning: .*/gm)).toEqual([
    expect.stringContaining('the key "a!" has the value "5"'),
    expect.stringContaining('the key "b" has the value "=5"'),
  ]);
});

it.each(['4s', '1h'])(
  'the holder of a key with a TTL of %s says that an edit has taken it off its lease',
  async (ttl) => {
    const holder = startInTest(['kv', 'put', `svc/${ttl}`, 'up', '--keep-alive', '--ttl', ttl, '--dir', cluster.dir]);
    await holder.line(/was written/);
    const warned = holder.line(/off its lease/);

    await cluster.put({ [`svc/${ttl}`]: 'draining' });
    if (ttl === '4s') await warned;
    holder.child.kill('SIGTERM');

    await warned;
    expect((await holder.ended).stderr.match(/off its lease/g)).toHaveLength(1);
  },
);

it('a snapshot that zstd --long has packed is not called damaged', async () => {
  const { code, stderr } = await raft(['snapshot', 'inspect', '-'], {
    input: Buffer.from('28b52ffd04a8010000', 'hex'),
  });
  expect([code, stderr]).toEqual([78, expect.stringContaining('zstd -d --long=31')]);
});

it.for([
  ['gzip', gzipSync],
  ['zstd', zstdCompressSync],
] as const)(
  'a snapshot in %s is read from a file and from a pipe, unless it is cut short',
  async ([format, compress]) => {
    const [path, packedPath] = [join(project, `plain-${format}`), join(project, `nightly.${format}`)];
    await cluster.do(`snapshot save ${path}`);
    const packed = compress(readFileSync(path));
    writeFileSync(packedPath, packed);
    const inspect = (file: string, input?: Uint8Array) =>
      raft(['snapshot', 'inspect', file, '--json'], input && { input });

    const [plain, file, piped, cut] = await Promise.all([
      inspect(path),
      inspect(packedPath),
      inspect('-', packed),
      inspect('-', packed.subarray(0, -20)),
    ]);

    expect(plain.code).toBe(0);
    const named = spawnSync('bash', [
      '-c',
      '"$0" "$1" snapshot inspect <(cat "$2") --json',
      process.execPath,
      RUN,
      packedPath,
    ]);
    for (const { stdout } of [file, piped, named])
      expect({ ...JSON.parse(String(stdout)), file: path }).toEqual(JSON.parse(plain.stdout));
    expect(cut).toMatchObject({ code: 65, stdout: expect.stringContaining('truncated') });
  },
);

it('a search that backtracks ends on a signal, and in the viewer on a key', async () => {
  await cluster.put({ note: 'one two three four five six seven eight nine ten eleven twelve thirteen fourteen!' });
  const search = startInTest(['log', 'inspect', 'node1', '--dir', cluster.dir, ...SLOW_GREP]);
  const viewer = openTerminal(['log', 'inspect', 'node1', ...SLOW_GREP]);
  await search.line(/index/);
  await viewer.shows(/quit/);
  // The slow entry is reached within milliseconds.
  await sleep(500);

  search.child.kill('SIGTERM');
  viewer.type('q');

  expect((await search.ended).code).toBe(143);
  expect(await viewer.left()).toMatchObject({ code: 0, isCooked: true });
});

it('under timeout, top records until it is told to stop, and the inspector ends too', async () => {
  const recording = join(project, 'session.ndjson');
  const commands = [
    ['top', '--record', recording],
    ['log', 'inspect', 'node1'],
  ];
  const terminals = commands.map((args) => openTerminal(args, ['timeout', '--preserve-status', '1h']));
  for (const terminal of terminals) await terminal.shows(/no screen in the background/);
  await eventually('a poll is recorded', () => readFileSync(recording, 'utf8').includes('node1'));

  // `timeout` passes the signal on, as it does when its time is up.
  for (const terminal of terminals) terminal.signal('SIGTERM');

  expect(await Promise.all(terminals.map(async (terminal) => (await terminal.left()).code))).toEqual([0, 143]);
  expect(await raft(['top', '--replay', recording])).toMatchObject({ code: 0, stderr: '' });
});

it('a view that starts in the background appears in the foreground', async () => {
  const terminal = openTerminal(['top'], ['bash', '-mc', '"$@" & read -r _; fg', 'bash']);
  await terminal.shows(/no screen in the background/);
  terminal.type('\r');
  await terminal.shows(/LEADER/);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0, isCooked: true });
});

/** Like sudo with `exec_background`: gives its command the terminal only once that has stopped. */
const SUDO_MONITOR = `import os, signal, subprocess, sys
open('/proc/self/comm', 'w').write('sudo')
command = subprocess.Popen(sys.argv[1:], process_group=0)
for relayed in signal.SIGINT, signal.SIGHUP: signal.signal(relayed, lambda *_: command.terminate())
signal.signal(signal.SIGTTOU, signal.SIG_IGN)
while os.WIFSTOPPED(os.waitpid(command.pid, os.WUNTRACED)[1]):
    os.tcsetpgrp(0, command.pid)
    os.killpg(command.pid, signal.SIGCONT)`;
const LIKE_SUDO = ['python3', '-c', 'import pty, sys; pty.spawn(sys.argv[1:])', 'python3', '-c', SUDO_MONITOR];

it('a view gets the terminal from sudo, unless timeout is in between', async () => {
  const direct = openTerminal(['top'], LIKE_SUDO);
  const timed = openTerminal(['top'], [...LIKE_SUDO, 'timeout', '1h']);
  await direct.shows(/LEADER/);
  await timed.shows(/no screen in the background/);

  direct.type('q');
  timed.type('\u0003');

  for (const terminal of [direct, timed]) expect(await terminal.left()).toMatchObject({ code: 0, isCooked: true });
});

it('a background job draws on a terminal that is not its own', async () => {
  const script = `import os, pty, subprocess, sys, termios
reader, other = pty.openpty()
termios.tcsetwinsize(other, (24, 80))
top = subprocess.Popen(sys.argv[1:], stdin=other, stdout=other, process_group=0)
while b'LEADER' not in os.read(reader, 65536): pass
top.kill()`;
  expect(await openTerminal(['top'], ['python3', '-c', script]).left()).toMatchObject({ code: 0 });
});

it('a benchmark in the background draws no progress', async () => {
  const terminal = openTerminal(['bench', '--rate', '20', '--duration', '1'], ['timeout', '1h']);
  expect((await terminal.left()).text).toMatch(/^(?!.*░).*writes\/s/s);
});

it("a cluster starts where file handles cannot sync, as under Yarn's Plug'n'Play", async () => {
  await using other = await TestCluster.create();
  const preload = `import { open } from 'node:fs/promises';
    const file = await open(process.execPath);
    Object.assign(Object.getPrototypeOf(file), { sync: undefined, datasync: undefined });
    await file.close();`;
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}` };

  const up = await raft(['cluster', 'up', '-n', '1', '--base-port', '0', '--detach', '--dir', other.dir], { env });

  expect(up).toMatchObject({ code: 0, stderr: '' });
});
