import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startNode, startRaft, type TestNode, unusedUrl } from './runner.ts';

const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

const directory = temporaryDirectory(afterAll);
let node: TestNode;

/** One node for these tests. Each uses its own keys. */
beforeAll(async () => {
  node = await startNode(join(directory, 'data'));
});

afterAll(async () => {
  await node.stop('SIGKILL');
});

describe('commands to a cluster of one', () => {
  it('report the index of a deletion, so that a watch can start there', async () => {
    await node.run('kv', 'put', 'watched', 'value');
    const { stdout } = await node.run('kv', 'delete', 'watched');
    const index = /^watched was deleted at index (\d+)\n$/.exec(stdout)?.[1] ?? 'none';
    const watch = startRaft(['kv', 'watch', 'watched', '--from', index, '--server', node.url]);

    await watch.line(new RegExp(`^${index} delete watched$`));
    watch.child.kill();
    await watch.ended;
    const again = await node.run('kv', 'delete', 'watched');
    const next = /^watched did not exist at index (\d+)\n$/.exec(again.stdout)?.[1];
    expect(Number(next)).toBeGreaterThan(Number(index));
  });

  it('are taken from standard input, and list keys in order', async () => {
    const keys = Array.from({ length: 30 }, (_, at) => `k${String(at).padStart(2, '0')}`);
    const lines = keys.map((key, at) => `put ${key} v${at}\r\n`);
    const sent = await raft(['command', '-', '--server', node.url], { input: `${lines.join('')}\n` });

    const all = await node.run('kv', 'list', 'k');
    const limited = await node.run('kv', 'list', 'k1', '--limit', '2', '--json');

    expect(sent.code).toBe(0);
    expect(sent.stdout.trimEnd().split('\n')).toHaveLength(30);
    expect(all.stdout).toBe(keys.map((key, at) => `${key}\tv${at}\n`).join(''));
    expect(jsonLines(limited.stdout)).toMatchObject([
      { key: 'k10', value: 'v10' },
      { key: 'k11', value: 'v11' },
    ]);
  });

  it('take a value unchanged from standard input', async () => {
    const put = await raft(['kv', 'put', 'motd', '-', '--server', node.url], { input: 'two\nlines ☃\n' });
    const got = await node.run('kv', 'get', 'motd', '--json');

    expect(put.code).toBe(0);
    expect(JSON.parse(got.stdout).value).toBe('two\nlines ☃\n');
  });

  it('stop at the lines that fail, and name them', async () => {
    const sending = startRaft(['command', '-', '--server', node.url, '--timeout', '1'], { stdin: 'open' });
    const answered = sending.line(/"ok":true/);
    sending.child.stdin?.write('put first 1\n');
    await answered;
    node.running.child.kill('SIGSTOP');
    sending.child.stdin?.end('put second 2\nput third 3\n');
    const { code, stdout, stderr } = await sending.ended;
    node.running.child.kill('SIGCONT');

    expect([69, 75]).toContain(code);
    expect(stdout.trimEnd().split('\n')).toHaveLength(1);
    expect(stderr).toMatch(/^Error: (Line 2|Lines 2 to 3): /);
    expect(stderr).toContain('Line 1 was applied.');
  });

  it('are all sent even if nobody reads the responses', async () => {
    const sending = startRaft(['command', '-', '--server', node.url], { stdin: 'open' });
    const answered = sending.line(/ok/);
    sending.child.stdin?.write('put line1 1\n\n');
    await answered;
    sending.child.stdout?.destroy();
    sending.child.stdin?.end('put line3 3\nput line4 4\n');

    expect(await sending.ended).toMatchObject({ code: 0, stderr: '' });
    expect((await node.run('kv', 'get', 'line4')).code).toBe(0);
  });

  it.skipIf(!existsSync('/dev/full'))('are all sent even if the disk is full, but then it fails', async () => {
    const full = openSync('/dev/full', 'w');
    const sending = spawn(process.execPath, [RUN, 'command', '-', '--server', node.url], {
      stdio: ['pipe', full, 'pipe'],
    });
    closeSync(full);
    const said = text(requirePresent(sending.stderr, 'standard error'));
    sending.stdin?.end('put first 1\nput last 2\n');
    const [code] = await once(sending, 'exit');

    expect(code).toBe(1);
    expect(await said).toMatch(/^Error: Could not write the output: .*ENOSPC/);
    expect((await node.run('kv', 'get', 'last')).code).toBe(0);
  });
});

describe('raft node run', () => {
  const run = (...flags: readonly string[]) => raft(['node', 'run', ...flags]);

  it('refuses a data directory that another node holds, and a port that is in use, with exit code 73', async () => {
    const free = new URL(await unusedUrl()).host;
    const { host } = new URL(node.url);

    const held = await run('--id', '1', '--data-dir', node.dataDir, '--listen', free);
    const taken = await run('--id', '1', '--data-dir', join(directory, 'b'), '--listen', host, '--json');

    expect(held.code).toBe(73);
    expect(held.stderr).toContain(`${node.running.child.pid}`);
    expect(taken.code).toBe(73);
    expect(JSON.parse(taken.stdout).error.code).toBe('address-in-use');
  });

  it('refuses the data of another node with 78, and a blank directory that had data before with 65', async () => {
    const { host } = new URL(node.url);
    expect((await node.stop('SIGHUP')).code).toBe(0);

    const other = await run('--id', '1', '--data-dir', node.dataDir, '--listen', host);
    const blank = await run(...['--id', '1', '--data-dir', join(directory, 'c'), '--listen', host, '--established']);

    expect([other.code, blank.code]).toEqual([78, 65]);
  });
});
