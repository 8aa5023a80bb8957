import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { getBackupSnapshotPath } from '../../../src/operate/backup/directory.ts';
import { SampleBackup, toSampleTime } from '../../operate/staging/sample-backup.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startNode, startRaft } from './runner.ts';

/** Runs a log command, which must neither name nor leave a temporary file. */
async function log(...args: readonly string[]) {
  const TMPDIR = temporaryDirectory();
  const result = await raft(['log', ...args], { env: { TMPDIR } });
  expect(result.stdout + result.stderr).not.toContain(TMPDIR);
  expect(readdirSync(TMPDIR)).toEqual([]);
  return result;
}

const listIndexes = ({ stdout }: { stdout: string }) => jsonLines(stdout).map((row) => Number(Object(row).index));

/** Has the entries 2 to 5 and 9 to 12. */
async function createBackupWithGap() {
  const backup = await SampleBackup.create();
  const files = [await backup.saveThrough(3), await backup.saveThrough(5)] as const;
  await backup.skipThrough(8);
  await backup.saveThrough(10);
  return { dir: backup.dir, files: [...files, await backup.saveThrough(12)] as const };
}

it('lists the entries on both sides of a gap, and names it', async () => {
  const { dir } = await createBackupWithGap();
  for (const command of [['dump'], ['export'], ['inspect'], ['blame', 'n']]) {
    const result = await log(...command, dir, '--json');
    expect([result.code, listIndexes(result)]).toEqual([0, [2, 3, 4, 5, 9, 10, 11, 12]]);
    expect(result.stderr).toMatch(/covers index 1 \(.*\) to index 5 .*\n.*gap from index 6 to 8.\n.* to index 12 /);
    expect(result.stderr).not.toMatch(/damage|verify/);
  }
  expect(JSON.parse((await log('stats', dir, '--json')).stdout)).toMatchObject({ log: dir, entries: 8, problems: 0 });
  expect(listIndexes(await log('dump', dir, '--from', '5', '--to', '9'))).toEqual([5, 9]);
  expect(listIndexes(await log('dump', dir, '--since', toSampleTime(5), '--until', toSampleTime(9)))).toEqual([5, 9]);
});

it('counts --tail across a gap, and otherwise unpacks only the end', async () => {
  const { dir, files } = await createBackupWithGap();
  expect(listIndexes(await log('dump', dir, '--tail=5'))).toEqual([5, 9, 10, 11, 12]);
  expect(await log('dump', dir, '--tail=0')).toMatchObject({ code: 0, stdout: '' });
  writeFileSync(files[0], 'junk');
  const end = await log('dump', dir, '--tail=3');
  expect(listIndexes(end)).toEqual([10, 11, 12]);
  expect(end.stderr).not.toContain('damaged');
});

it('never replays across a gap', async () => {
  const { dir } = await createBackupWithGap();
  const states = [];
  for (const at of ['1', '4', '6', '8', '13', ...[4, 7, 11].map(toSampleTime)]) {
    const { stdout, stderr } = await log('state', dir, '--at', at, '--value', 'n');
    states.push(stdout || /does not have|after the last/.exec(stderr)?.[0]);
  }
  expect(states).toEqual(['1', '4', 'does not have', '8', 'after the last', '4', 'does not have', '11']);
  const blame = await log('blame', 'n', dir);
  expect(blame.stdout).toContain('"8" -> "9"');
  expect(blame.stderr).toContain('"n" was set to "8" at index 8, in the gap');
  const bisect = (values: string) => log('bisect', dir, '--json', '--when', `int(state["n"]) in [${values}]`);
  expect(listIndexes(await bisect('4, 11'))).toEqual([4]);
  expect(listIndexes(await bisect('11'))).toEqual([11]);
  expect(await bisect('8, 11')).toMatchObject({ code: 78, stdout: expect.stringContaining('true in the gap') });
  expect(await bisect('7')).toMatchObject({ code: 3, stderr: expect.stringContaining('could not be tested') });
});

it('reports damage, and never passes off an older state as the latest', async () => {
  const { dir, files } = await createBackupWithGap();
  writeFileSync(files[2], 'junk');
  const stderr = expect.stringContaining(`${files[2]} is damaged`);
  expect(await log('state', dir)).toMatchObject({ code: 65, stdout: '', stderr });
  expect(await log('blame', 'n', dir)).toMatchObject({ code: 65, stdout: expect.stringContaining('"10"'), stderr });
  expect(await log('bisect', dir, '--when', 'index == 12')).toMatchObject({ code: 65, stderr });
  rmSync(files[0]);
  const dump = await log('dump', dir);
  expect(listIndexes(dump)).toEqual([4, 5, 9, 10]);
  expect(dump.code).toBe(65);
  expect(dump.stderr).toMatch(/is damaged.*11 to 12 had to be skipped.*file is missing.*raft backup verify/s);
  writeFileSync(getBackupSnapshotPath(dir, 1), 'junk');
  expect((await log('dump', dir)).stderr).toContain('1.snapshot is damaged');
});

it('refuses to follow, verify or repair a backup', async () => {
  const { dir } = await createBackupWithGap();
  expect((await log('inspect', dir, '--follow')).stderr).toContain('--follow does not work with a backup');
  for (const command of ['verify', 'repair'])
    expect(await log(command, dir)).toMatchObject({
      code: 66,
      stderr: expect.stringMatching(/raft backup verify.*raft log inspect/s),
    });
});

it('shows the selected range in the viewer', async () => {
  const { dir } = await createBackupWithGap();
  const TMPDIR = temporaryDirectory();
  const terminal = new PtyTerminal(['log', 'inspect', dir, '--from', '4'], { columns: 120, rows: 30, env: { TMPDIR } });
  onTestFinished(() => terminal.close());
  expect(await terminal.shows(/put "n" = "5"/)).not.toContain('"9"');
  await terminal.shows(/one range of a backup with gaps/);
  terminal.type('s');
  await terminal.shows(/after index 4/i);
  terminal.signal('SIGTERM');
  await terminal.left();
  expect(terminal.raw).not.toContain(TMPDIR);
  expect(readdirSync(TMPDIR)).toEqual([]);
});

it.each(['SIGINT', 'SIGTERM', 'SIGHUP', 'a closed pipe'] as const)('removes its copy after %s', async (cause) => {
  const backup = await SampleBackup.create();
  await backup.saveThrough(20_000);
  const TMPDIR = temporaryDirectory();
  const { child, ended, line } = startRaft(['log', 'dump', backup.dir], { env: { TMPDIR } });
  await line(/"index"/);
  expect(readdirSync(TMPDIR)).toHaveLength(1);
  if (cause === 'a closed pipe') child.stdout?.destroy();
  else child.kill(cause);
  await ended;
  expect(readdirSync(TMPDIR)).toEqual([]);
});

it('has the history that the node has dropped, while the backup runs', async () => {
  const node = await startNode(join(temporaryDirectory(), 'node'));
  onTestFinished(async () => void (await node.stop()));
  const dir = temporaryDirectory();
  await node.run('backup', dir, '--once');
  for (const value of ['good', 'bad']) await node.run('kv', 'put', 'limit', value);
  const { stdout: history } = await log('blame', 'limit', node.dataDir);
  expect(history).toContain('"good" -> "bad"');
  await node.run('backup', dir, '--once');
  const backup = startRaft(['backup', dir, '--server', node.url]);
  onTestFinished(async () => {
    backup.child.kill('SIGKILL');
    await backup.ended;
  });
  while (readdirSync(join(node.dataDir, 'log')).some((name) => /^0+1\.log$/.test(name)))
    await (await fetch(`${node.url}/kv/filler`, { method: 'PUT', body: 'x'.repeat(500_000) })).text();
  expect((await log('blame', 'limit', node.dataDir)).stdout).not.toContain('good');
  expect((await log('blame', 'limit', dir)).stdout).toBe(history);
});

it('blames only a range, and unpacks nothing before the snapshot that precedes it', async () => {
  const { dir, files } = await createBackupWithGap();
  expect(listIndexes(await log('blame', 'n', dir, '--json', '--since', toSampleTime(11)))).toEqual([11, 12]);
  expect(await log('blame', '--prefix', 'n', dir, '--since', toSampleTime(99))).toMatchObject({
    code: 3,
    stdout: '',
    stderr: expect.stringContaining('in that range'),
  });
  writeFileSync(files[0], 'damaged');
  const result = await log('blame', 'n', dir, '--json', '--from', '11');
  expect([result.code, listIndexes(result)]).toEqual([0, [11, 12]]);
  expect(result.stderr).not.toMatch(/damage|are gone/);
});

it('counts and exports the last entries', async () => {
  const { dir } = await createBackupWithGap();
  expect(JSON.parse((await log('stats', dir, '--json', '--tail', '3')).stdout)).toMatchObject({ entries: 3 });
  expect(listIndexes(await log('export', dir, '--tail', '2'))).toEqual([11, 12]);
});
