import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { execa } from 'execa';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint } from '../../../src/logfmt/records.ts';
import { createCluster, requireCluster } from '../../../src/operate/local/cluster-file.ts';
import { removeFromClusterFile } from '../../../src/operate/local/node-list.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { segmentName } from '../../inspect/temp-dir.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';

const RUN = join(import.meta.dirname, '../../../bin/run.js');

/** Returns a directory with the cluster `raft-data`, in which node3 has no log, and a log file `copy.log`. */
async function createLogs(): Promise<string> {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });
  const log = encodeFrames(entriesOf(['put a 1', 'put a 2'].map((command) => [1, command])));
  for (const node of ['node1', 'node2', 'node3']) mkdirSync(join(cwd, 'raft-data', node, 'log'), { recursive: true });
  for (const node of ['node1', 'node2']) writeFileSync(join(cwd, 'raft-data', node, segmentName(1)), log);
  writeFileSync(join(cwd, 'copy.log'), log);
  return cwd;
}

it('diff takes node names and cluster directories as the other commands do', async () => {
  const cwd = await createLogs();
  const [names, mixed, keys] = await Promise.all([
    raft(['log', 'diff', 'node1', 'node2', 'node3', '--json'], { cwd }),
    raft(['log', 'diff', 'raft-data', 'copy.log', '--json'], { cwd }),
    raft(['log', 'diff', '--keys', 'raft-data@1', 'raft-data'], { cwd }),
  ]);
  expect(JSON.parse(names.stdout)).toMatchObject({ agreeThrough: '2', withoutLog: ['node3'] });
  expect(JSON.parse(mixed.stdout).logs).toHaveLength(3);
  expect(keys).toMatchObject({ code: 3, stdout: expect.stringContaining('a  "1" -> "2"') });
});

it("diff --keys says that it does not read raft's own backups, and what does", async () => {
  const cwd = temporaryDirectory();
  mkdirSync(join(cwd, 'backup'));
  writeFileSync(join(cwd, 'backup/b056d0a5.incarnation'), '');
  writeFileSync(join(cwd, 'saved'), 'raft-snapshot 1\n'.padEnd(200, 'x'));
  const diff = (name: string) => raft(['log', 'diff', '--keys', name, name], { cwd });
  const [backup, snapshot] = await Promise.all([diff('backup'), diff('saved')]);
  expect([backup.code, snapshot.code]).toEqual([66, 65]);
  expect(backup.stderr).toMatch(
    /backup is a backup directory, which this command cannot read.*raft log state backup\s.*raft snapshot restore backup .*--at .*--machine /s,
  );
  expect(snapshot.stderr).toMatch(/saved is a snapshot, not a log.*raft snapshot restore saved /s);
});

it('finds a removed node by name, and lists the nodes if the name is wrong', async () => {
  const cwd = await createLogs();
  const cluster = await requireCluster(join(cwd, 'raft-data'));
  await removeFromClusterFile(cluster, [cluster.nodes[1]?.id ?? '']);

  const [removed, plan, wrong] = await Promise.all([
    raft(['log', 'inspect', 'node2'], { cwd }),
    raft(['recover', 'plan', 'node2'], { cwd }),
    raft(['log', 'diff', 'node9'], { cwd }),
  ]);

  expect(removed).toMatchObject({ code: 0, stdout: expect.stringContaining('"a" = "2"') });
  expect(plan.stderr).toContain(join('raft-data', 'node2'));
  expect(wrong).toMatchObject({ code: 2, stderr: expect.stringMatching(/node9 does not exist.*diff node1 node3/s) });
});

/** Like `createLogs`, but node1 has no log, node2's second entry is damaged, and node3 is intact. */
async function createDamagedLogs(): Promise<{ cwd: string; damagedFile: string }> {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });
  const log = Buffer.from(encodeFrames(entriesOf(['put a 1', 'put a 2', 'put a 3'].map((command) => [1, command]))));
  for (const node of ['node1', 'node2', 'node3']) mkdirSync(join(cwd, 'raft-data', node, 'log'), { recursive: true });
  writeFileSync(join(cwd, 'raft-data/node3', segmentName(1)), log);
  const damagedFile = join(cwd, 'raft-data/node2', segmentName(1));
  log.write('X', log.indexOf('put a 2'));
  writeFileSync(damagedFile, log);
  return { cwd, damagedFile };
}

it.each([[[]], [['raft-data']], [['--dir', 'raft-data']]])(
  'repair and verify with %j check all nodes, even after one that has no log',
  async (where) => {
    const { cwd } = await createDamagedLogs();
    const run = async (command: string) => {
      const { code, stdout } = await raft(['log', command, ...where, '--json'], { cwd });
      return [
        code,
        ...stdout
          .trim()
          .split('\n')
          .map((line) => JSON.parse(line)),
      ].filter(({ type }) => type !== 'lost');
    };

    const [repair, verify] = await Promise.all([run('repair'), run('verify')]);

    const lost = { error: { message: expect.stringContaining('node1') } };
    expect(repair).toMatchObject([66, { verdict: 'repairable' }, { verdict: 'whole' }, lost]);
    expect(verify).toMatchObject([66, { ok: false }, { ok: true }, lost]);
  },
);

it('verify names every node that has no log in its JSON error', async () => {
  const { cwd, damagedFile } = await createDamagedLogs();
  rmSync(damagedFile);

  const { stdout } = await raft(['log', 'verify', '--json'], { cwd });

  expect(JSON.parse(stdout.trim().split('\n').at(-1) ?? '').error.message).toMatch(/node1.*node2/);
});

it('reads an intact log by default, if it has as many committed entries as a damaged one', async () => {
  const { cwd } = await createDamagedLogs();

  const { code, stdout, stderr } = await raft(['log', 'state'], { cwd });

  expect([code, stdout, stderr]).toEqual([0, expect.stringContaining('a = 3'), expect.stringContaining('node3')]);
});

it('repair follows its plan with the command that applies it', async () => {
  const { cwd, damagedFile } = await createDamagedLogs();
  const where = ['--dir', join(cwd, 'raft-data')];

  const { stderr } = await raft(['log', 'repair', 'node2', '--from', 'node3', ...where]);
  const [, suggested = ''] = /Nothing was changed\. .*:\n {2}raft (.*)/.exec(stderr) ?? [];

  expect(await raft(suggested.split(' '))).toMatchObject({ code: 0 });
  expect(readFileSync(damagedFile)).toEqual(readFileSync(damagedFile.replace('node2', 'node3')));
});

it('diff suggests repairing each damaged log from an intact one', async () => {
  const { cwd, damagedFile } = await createDamagedLogs();
  writeFileSync(damagedFile.replace('node2', 'node1'), readFileSync(damagedFile));

  const { stdout } = await raft(['log', 'diff', 'node1', 'node2', 'node3'], { cwd });

  expect(stdout.match(/raft log repair .*/g)).toEqual([
    'raft log repair node1 --from node3',
    'raft log repair node2 --from node3',
  ]);
});

/** Writes the logs of a three-node cluster. Each has six entries, and is damaged at the indexes in `damaged`. */
async function createClusterLogs(nodes: Record<string, { committed: number; damaged: number[]; tail?: string }>) {
  const cwd = temporaryDirectory();
  await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });
  for (const [node, { committed, damaged, tail = '' }] of Object.entries(nodes)) {
    const log = Buffer.from(encodeFrames(entriesOf([1, 2, 3, 4, 5, 6].map((index) => [1, `put a ${index}`]))));
    for (const index of damaged) log.write('X', log.indexOf(`put a ${index}`));
    mkdirSync(join(cwd, 'raft-data', node, 'log'), { recursive: true });
    writeFileSync(join(cwd, 'raft-data', node, segmentName(1)), Buffer.concat([log, Buffer.from(tail)]));
    writeFileSync(join(cwd, 'raft-data', node, 'commit'), encodeCommitHint(logIndex(committed)));
  }
  return cwd;
}

it.each([[[]], [['--from', 'node1']]])('repair with %j suggests the log that has the damaged entry', async (flags) => {
  const cwd = await createClusterLogs({
    node1: { committed: 6, damaged: [2] },
    node2: { committed: 6, damaged: [2] },
    node3: { committed: 5, damaged: [] },
  });

  const { stdout } = await raft(['log', 'repair', 'node2', ...flags], { cwd });
  const [, suggested = ''] = /raft (log repair \S+ --from \S+)/.exec(stdout) ?? [];

  expect(await raft([...suggested.split(' '), '--apply'])).toMatchObject({ code: 0 });
  const readLog = (node: string) => readFileSync(join(cwd, 'raft-data', node, segmentName(1)));
  expect(readLog('node2')).toEqual(readLog('node3'));
});

it('repair suggests the log that restores the most entries, if every repair truncates', async () => {
  const cwd = await createClusterLogs({
    node1: { committed: 6, damaged: [5] },
    node2: { committed: 3, damaged: [2, 5], tail: 'torn' },
    node3: { committed: 6, damaged: [] },
  });
  expect((await raft(['log', 'repair', 'node2'], { cwd })).stdout).toMatch(/--from \S+node3\n/);
});

it('repair suggests no log if none has the damaged entry', async () => {
  const node = { committed: 6, damaged: [2] };
  const cwd = await createClusterLogs({ node1: node, node2: node, node3: node });
  const { code, stdout } = await raft(['log', 'repair', 'node2'], { cwd });
  expect([code, stdout]).toEqual([65, expect.not.stringContaining('--from')]);
  expect(stdout).toMatch(/raft log repair \S+raft-data\n +# found no usable log to copy from/);
});

it.each([
  [[], true],
  [[2], false],
])('repair that truncates suggests a peer damaged at %j: %s', async (damaged, isSuggested) => {
  const peer = { committed: 6, damaged };
  const cwd = await createClusterLogs({ node1: peer, node2: { committed: 1, damaged: [2] }, node3: peer });
  const { code, stderr } = await raft(['log', 'repair', 'node2'], { cwd });
  expect([code, /To keep more entries:\n.* --from \S+node1\n?$/.test(stderr)]).toEqual([0, isSuggested]);
});

it('repair asks for a file if --from is standard input or an archive', async () => {
  const { cwd, damagedFile } = await createDamagedLogs();
  const input = readFileSync(damagedFile.replace('node2', 'node3'));
  writeFileSync(join(cwd, 'node3.gz'), gzipSync(input));
  for (const from of ['-', 'node3.gz'])
    expect(await raft(['log', 'repair', 'node2', '--from', from], { cwd, input })).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Save the log to a file first.'),
    });
});

it('repair changes no log that was not named', async () => {
  const { cwd, damagedFile } = await createDamagedLogs();
  const before = readFileSync(damagedFile);

  const results = await Promise.all(
    [['--apply'], ['--from', 'node3'], ['raft-data', '--apply']].map((rest) =>
      raft(['log', 'repair', ...rest], { cwd }),
    ),
  );

  expect(results.map(({ code }) => code)).toEqual([2, 2, 66]);
  expect(results[0]?.stderr).toContain('With --apply, you must name the log to repair.');
  expect(readFileSync(damagedFile)).toEqual(before);
});

it('salvage finds a local node by name, and says that it is not etcd', async () => {
  const result = await raft(['log', 'salvage', 'node1', '--output', 'rescued.db'], { cwd: await createLogs() });

  expect(result).toMatchObject({ code: 78, stderr: expect.stringContaining('node1 is not etcd data.') });
});

it('blame suggests the right order if the log is typed before the key', async () => {
  const cwd = await createLogs();
  mkdirSync(join(cwd, 'config'));
  const blame = (...args: string[]) => raft(['log', 'blame', ...args], { cwd });
  const [file, node, wrong] = await Promise.all([
    blame('copy.log', 'a'),
    blame('node1', 'a'),
    blame('config', 'no.log'),
  ]);

  expect([file.code, node.code, wrong.code]).toEqual([66, 66, 66]);
  expect(file.stderr).toContain('raft log blame a copy.log\n    # the key comes first');
  expect(node.stderr).toContain('raft log blame a node1\n    # the key comes first');
  expect(wrong.stderr).not.toContain('the key comes first');
});

it('says that a redirected file is ignored if LOG is missing', async () => {
  const cwd = await createLogs();
  const run = (line: string) =>
    execa('sh', ['-c', `"$0" "$1" log ${line}`, process.execPath, RUN], { cwd, reject: false });
  const results = await Promise.all(
    ['verify < copy.log', 'stats < copy.log', 'verify - < copy.log', 'verify'].map(run),
  );

  expect(results.map(({ stderr }) => stderr.includes('Ignoring standard input'))).toEqual([true, true, false, false]);
});

it('says nothing about an unread pipe outside a terminal, because cron would mail the warning', async () => {
  const cwd = await createLogs();
  const { stderr } = await execa('sh', ['-c', 'echo | "$0" "$1" log dump', process.execPath, RUN], { cwd });

  expect(stderr).toContain('Reading the log of');
  expect(stderr).not.toContain('Ignoring standard input');
});
