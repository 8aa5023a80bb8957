import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { COMMAND_BYTES_MAX } from '../../../src/lib/limits.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { type Ended, jsonLines, raft, startNode, unusedUrl } from './runner.ts';

/** No node answers there. The command line is refused first. */
const NOBODY = ['--server', await unusedUrl()];

/** Valid flags of a node, with some replaced or added. */
function node(flags: Readonly<Record<string, string>>): readonly string[] {
  const all = { id: '1', 'data-dir': 'data', listen: '127.0.0.1:7999', ...flags };
  return ['node', 'run', ...Object.entries(all).flatMap(([name, value]) => [`--${name}`, value])];
}

/** What is wrong, the command line, and its exit code. */
type BadCommandLine = readonly [what: string, args: readonly string[], exitCode: number];

const COMMAND_LINES: readonly BadCommandLine[] = [
  ['an empty name', [''], 2],
  ['a name with control characters', ['\u001b[31mred'], 2],
  ['a log that is a device', ['log', 'verify', '/dev/null'], 66],
  ['an endless log', ['log', 'dump', '/dev/zero', '--to', '1'], 66],
  ['a directory without a log', ['log', 'verify', 'empty'], 66],
  ['an index beyond 2^64', ['log', 'dump', 'file', '--from', '99999999999999999999999'], 2],
  ['a command file that is not there', ['command', '--file', 'missing', ...NOBODY], 66],
  ['no command at all', ['command'], 2],
  ['a command file that is too large', ['command', '--file', 'huge', ...NOBODY], 2],
  ['a time without end', ['command', 'get k', '--timeout', '1e9'], 2],
  ['a comparison without a value', ['kv', 'cas', 'k', 'a', ...NOBODY], 2],
  ['a cluster directory that is a file', ['status', '--dir', 'file'], 78],
  ['a cluster to be made where nothing can be', ['cluster', 'up', '-n', '1', '--dir', '/proc/raft-test'], 73],
  ['a data directory that is a file', node({ 'data-dir': 'file' }), 73],
  ['a machine that there is not', node({ machine: 'sql' }), 2],
  ['a flag that is given twice', [...node({}), '--id', '2'], 2],
  ['a heartbeat slower than an election', node({ 'heartbeat-ms': '250' }), 2],
  ['an address beyond loopback without members', [...node({ listen: '192.0.2.1:7999' }), '--insecure'], 2],
  [
    'an address of another machine',
    [...node({ listen: '192.0.2.1:7999', peers: '1=192.0.2.1:7999' }), '--insecure'],
    73,
  ],
];

const directory = temporaryDirectory(afterAll);

beforeAll(async () => {
  await mkdir(join(directory, 'empty'));
  await writeFile(join(directory, 'file'), '');
  await writeFile(join(directory, 'huge'), Buffer.alloc(COMMAND_BYTES_MAX + 1, 'x'));
});

/** Expects one sentence after "Error:", then suggestions, and no internals of the program. */
function expectOneSentence({ code, stdout, stderr }: Ended, exitCode: number): void {
  expect({ code, stdout }).toEqual({ code: exitCode, stdout: '' });
  expect(stderr).toMatch(/^Error: [^\n]+[.)]\n( {2}[^\n]+\n)*$/);
  expect(stderr).not.toMatch(/^ {4}at |unexpected|node:internal|undefined|\[object/im);
}

describe('an invalid command line', () => {
  it.each(COMMAND_LINES)('is refused in one sentence: %s', async (_what, args, exitCode) => {
    expectOneSentence(await raft(args, { cwd: directory }), exitCode);
  });
});

describe('a misspelled command line', () => {
  it.each([
    [['comand', 'put a b'], `Unknown command: "comand".\n  Did you mean:\n    raft command 'put a b'\n`],
    [['log', 'bisect', 'x'], 'Missing required flag when.\n'],
  ])('gets an error that names the mistake: %j', async (args, said) => {
    const { code, stderr } = await raft(args, { cwd: directory });

    expect(code).toBe(2);
    expect(stderr).toContain(said);
  });

  it('is distinguished from an invalid environment', async () => {
    const { code, stderr } = await raft(['status'], { cwd: directory, env: { RAFT_SERVER: 'a:b' } });

    expect(code).toBe(2);
    expect(stderr).toMatch(/^Error: RAFT_SERVER: Expected the address of a node, .* not "a:b"\.\n/);
    expect(stderr).toContain('unset RAFT_SERVER');
  });
});

describe('unexpected input', () => {
  it('is refused in one sentence, and does not harm the node', async () => {
    const node = await startNode(join(directory, 'node'));
    onTestFinished(async () => {
      await node.stop('SIGKILL');
    });
    const send = (input: string | Uint8Array, ...args: readonly string[]): Promise<Ended> =>
      raft([...args, '--server', node.url], { input });
    expect((await node.run('kv', 'put', 'kept', 'value')).code).toBe(0);

    expectOneSentence(await node.run('kv', 'put', '', 'value'), 2);
    expectOneSentence(await node.run('kv', 'get', 'k'.repeat(5_000)), 2);
    expectOneSentence(await send(Uint8Array.of(0xff, 0xfe, 0x00), 'kv', 'put', 'k', '-'), 2);
    expectOneSentence(await send(Buffer.alloc(COMMAND_BYTES_MAX + 1, 'x'), 'kv', 'put', 'k', '-'), 2);
    expectOneSentence(await send(Buffer.alloc(2 * COMMAND_BYTES_MAX, 'x'), 'command', '-'), 2);
    const bytes = Buffer.from('\x89RAFT\r\n\x1a\x00\n\xff\xfe\n', 'latin1');
    const binary = await send(bytes, 'command', '-', '--json');
    expect(binary.code).toBe(2);
    expect(jsonLines(binary.stdout)).toMatchObject([
      {
        error: {
          code: 'machine-error',
          message: expect.stringContaining('Line 1: The command was not applied'),
        },
      },
    ]);
    expectOneSentence(await node.run('command', 'frobnicate a'), 2);

    expect((await node.run('kv', 'get', 'kept')).stdout).toBe('value');
    expect(node.running.child.exitCode).toBe(null);
  });
});
