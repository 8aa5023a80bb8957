import { execFile } from 'node:child_process';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from '../commands/cluster-runner.ts';

/** Wide enough for each line. */
const SCREEN = { columns: 400, rows: 24 };
const LINES = 30_000;

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

function terminal(args: readonly string[], input?: string): PtyTerminal {
  const shown = new PtyTerminal(args, { ...SCREEN, ...(input === undefined ? {} : { input }) });
  onTestFinished(() => shown.close());
  return shown;
}

describe('many commands from a file', () => {
  let cluster: TestCluster;
  let file: string;

  beforeAll(async () => {
    cluster = await TestCluster.up(3, STEADY_LEADER);
    file = join(dirname(cluster.dir), 'my commands.txt');
    await writeFile(file, Array.from({ length: LINES }, (_, at) => `put key${at + 1} ${at}\n`).join(''));
  });

  afterAll(() => cluster[Symbol.asyncDispose]());

  it('show how many are applied, and after Ctrl-C the command that sends the rest', async () => {
    const shown = terminal(['command', '-', '--dir', cluster.dir], file);
    await shown.shows(/^Applying [█░]+ \d+% {2}\d+ of 30000 lines, \d+\/s, \d+ s left$/m);
    shown.signal('SIGINT');
    const text = await shown.shows(/ended with 130/);

    // The bar is gone, and what was printed before it is whole.
    expect(text).not.toContain('Applying');
    const [, applied = ''] = /Lines 1 to (\d+) were applied/.exec(text) ?? [];
    const [command = ''] = /tail -n \+\d+ .*$/m.exec(text) ?? [];
    expect(command).toBe(`tail -n +${Number(applied) + 1} '${file}' | raft command - --dir ${cluster.dir}`);
    await paste(command);
    expect((await cluster.run('kv', 'get', `key${LINES}`)).stdout).toBe(String(LINES - 1));
    expect((await cluster.run('kv', 'list', '--json')).stdout.match(/\n/g)).toHaveLength(LINES);
  });

  it('say what was applied if the cluster loses its majority', async () => {
    const { name: leader } = await cluster.leader();
    const others = (await cluster.read()).nodes.map(({ name }) => name).filter((name) => name !== leader);
    const shown = terminal(['command', '-', '--timeout', '5', '--dir', cluster.dir], file);
    await shown.shows(/^Applying .* s left$/m);
    for (const name of others) await cluster.kill(name);
    const text = await shown.shows(/ended with (69|75)/);

    expect(text).toMatch(/Error: Lines? \d+.*: /);
    expect(text).toMatch(/Lines 1 to \d+ were applied\. To (send the rest|resend .* and continue):\s+tail -n \+\d+ /);
    await cluster.do('cluster start');
    await cluster.leader();
  });

  it('raft bench shows its time and rate, and says if the cluster stays down', async () => {
    const interrupted = terminal(['bench', '--dir', cluster.dir]);
    await interrupted.shows(/^Measuring [█░]+ \d+% {2}\d+ requests\/s, \d+ s left$/m);
    interrupted.signal('SIGINT');
    await interrupted.shows(/^Interrupted after [\d.]+ of 10 s: \d+ requests were answered, \d+ per second\.$/m);

    const lost = terminal(['bench', '--dir', cluster.dir]);
    await lost.shows(/^Measuring .* s left$/m);
    for (const { name } of (await cluster.read()).nodes) await cluster.kill(name);
    await lost.shows(/^No request succeeded in the last [\d.]+ s: .* still down .* To see why:\s+raft status/m);
    await lost.shows(/ended with 0/);
  });
});

it('raft simulate shows how many seeds are done, and how to go on after Ctrl-C', async () => {
  const flags = ['--nodes', '3', '--duration', '5', '--faults', '1,2'];
  const shown = terminal(['simulate', '--seeds', '1..500', '--jobs', '1', ...flags]);
  await shown.shows(/^Simulating [█░]+ \d+% {2}[1-9]\d* of 500 seeds, \d+ s left$/m);
  shown.signal('SIGINT');

  const text = await shown.shows(/ended with 130/);
  expect(text).toMatch(
    /^Interrupted: (\d+) of 500 seeds done\. To continue:\s+raft simulate --seeds \d+\.\.500 --nodes 3 --duration 5 --faults 1,2$/m,
  );
});

/** Runs a line in a shell that finds `raft`. */
async function paste(line: string): Promise<void> {
  const bin = join(temporaryDirectory(), 'bin');
  await mkdir(bin);
  await symlink(RUN, join(bin, 'raft'));
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH}` };
  await promisify(execFile)('sh', ['-c', line], { env, maxBuffer: 64 * 1024 * 1024 });
}
