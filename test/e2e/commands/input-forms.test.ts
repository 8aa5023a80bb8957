import { spawnSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode, startRaft, type TestNode } from './runner.ts';

const RUN = join(import.meta.dirname, '../../../bin/run.js');

const directory = temporaryDirectory(afterAll);
let node: TestNode;

beforeAll(async () => {
  node = await startNode(join(directory, 'data'));
});

afterAll(async () => {
  await node.stop('SIGKILL');
});

describe('a value on the command line', () => {
  it('is accepted as other programs write it', async () => {
    const server = `${new URL(node.url).host}\r`;
    const put = await raft(['kv', 'put', 'k', 'v', '--timeout', '1m30s'], { env: { RAFT_SERVER: server } });
    const dump = (...range: string[]) => raft(['log', 'dump', node.dataDir, ...range]);
    const [since, until] = await Promise.all([
      dump('--since', '2026-01-01 14:08:00.123456 +0100'),
      dump('--until', '2026-01-01T14:08:00.123456Z'),
    ]);

    expect(put).toMatchObject({ code: 0, stderr: '' });
    expect([since.code, until.code]).toEqual([0, 0]);
    expect(since.stdout).toContain('put');
    expect(until.stdout).not.toContain('put');
  });

  it('names the hosts of a certificate, also by their URLs', async () => {
    const ca = join(directory, 'tls');
    expect((await raft(['tls', 'init', ca])).code).toBe(0);
    const issue = ['tls', 'issue', '--node', '1', '--host', 'https://host-a:7600, host-b', '--ca', ca, '--json'];
    const { hosts } = JSON.parse((await raft(issue)).stdout);
    expect(hosts).toEqual(['localhost', '127.0.0.1', '::1', 'host-a', 'host-b']);
  });

  it('is refused if it would be read as something else', async () => {
    const [port, date, size] = await Promise.all([
      raft(['status', '--server', '7600']),
      raft(['log', 'dump', node.dataDir, '--since', '2026-02-30']),
      raft(['bench', '--server', node.url, '--size', '1.000']),
    ]);
    expect(port).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('such as 127.0.0.1:7600, not "7600"'),
    });
    expect(size).toMatchObject({ code: 2, stderr: expect.stringContaining('Write 1000 or') });
    expect(date).toMatchObject({ code: 2, stderr: expect.stringContaining('not "2026-02-30"') });
  });
});

it('a file of several commands is refused, with the command that sends each', async () => {
  const file = join(directory, 'several.txt');
  writeFileSync(file, 'put several 1\nput second 2');
  expect(await node.run('command', '--file', file)).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/raft command - .*< FILE/),
  });
  expect(JSON.parse((await node.run('query', 'get several')).stdout)).toMatchObject({ found: false });
});

it('the key-value store answers a query as text, and takes a command as words if that is unambiguous', async () => {
  expect(await node.run('command', 'put', 'words', 'a  b', 'put')).toMatchObject({ code: 0, stderr: '' });
  expect(await node.run('command', 'put', 'words x', '1')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("raft kv put 'words x' 1"),
  });
  expect(await node.run('command', 'append', 'words x', '1')).toMatchObject({
    code: 2,
    stderr: expect.not.stringContaining('kv put'),
  });
  expect(await node.run('command', 'put words 1', 'put b 2')).toMatchObject({ code: 2 });
  expect(JSON.parse((await node.run('command', 'get', 'words')).stdout)).toMatchObject({ value: 'a  b put' });
  expect(JSON.parse((await node.run('query', 'get absent')).stdout)).toMatchObject({ ok: true, found: false });
});

describe('commands from standard input', () => {
  const lastIndex = async () => JSON.parse(await (await fetch(`${node.url}/raft/status`)).text()).lastIndex;
  const send = (input: string | Uint8Array) => raft(patient(['command', '-', '--server', node.url]), { input });
  /** Sends a file as `< FILE` does. */
  const sendFile = (content: string) => {
    const file = join(directory, 'commands.txt');
    writeFileSync(file, content);
    const stdin = openSync(file, 'r');
    const args = [RUN, 'command', '-', '--server', node.url];
    const ended = spawnSync(process.execPath, args, { stdio: [stdin, 'pipe', 'pipe'], encoding: 'utf8' });
    closeSync(stdin);
    return ended;
  };

  it('are read as editors and spreadsheets write them', async () => {
    expect(await send('\uFEFFput a 1\r\nput\tb\t2\t\r\n\t\r\nget a \r\n')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^(.*\n){2}.*"value":"1".*\n$/),
      stderr: '',
    });
    expect((await node.run('kv', 'get', 'b')).stdout).toBe('2');
  });

  it('are read in UTF-16, for any state machine', async () => {
    const echo = await startNode(join(directory, 'echo'), '--machine', 'echo');
    const bytes = Buffer.from('\uFEFFput a ü\r\nget a\r\n', 'utf16le');
    for (const input of [bytes, Buffer.from(bytes).swap16()]) {
      expect(await send(input)).toMatchObject({ code: 0, stdout: expect.stringContaining('"value":"ü"') });
      const echoed = await raft(patient(['command', '-', '--server', echo.url]), { input });
      expect(echoed.stdout).toBe('put a ü\nget a\n');
    }
    await echo.stop('SIGKILL');
    const cut = await send(bytes.subarray(0, -1));
    expect(cut).toMatchObject({ code: 2, stderr: expect.stringContaining('neither UTF-8 nor UTF-16') });
  });

  it('are all refused, with the line and the cause, if one would be misread', async () => {
    const before = await lastIndex();
    const quoted = await send('put a 3\nput "my key" v\n');
    const file = sendFile(`${'put a 3\n'.repeat(20_000)}set a 4`);

    expect(quoted).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/^Error: Line 2: .*quotes.*\n.*"my key"/),
    });
    expect(file).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/^Error: Line 20001: .*expected "put/),
    });
    expect(await lastIndex()).toBe(before);
  });

  it('that arrive after others say what was applied', async () => {
    const sending = startRaft(patient(['command', '-', '--server', node.url]), { stdin: 'open' });
    const answered = sending.line(/"ok":true/);
    sending.child.stdin?.write('put early 1\n');
    await answered;
    sending.child.stdin?.end('put late 2\nput "late" 3\n');

    expect(await sending.ended).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(
        /^Error: Line 3: (.*\n)+ {2}Line 1 was applied\. To send the rest:\n {4}tail -n \+2 FILE \| raft command - --server /,
      ),
    });
    expect((await node.run('kv', 'get', 'late')).code).toBe(3);
  });
});
