import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { plainLog } from '../../logfmt/logs.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startNode, type TestNode } from './runner.ts';

const RUN = join(import.meta.dirname, '../../../bin/run.js');

describe('a log from standard input (-)', () => {
  const input = encodeFrames(plainLog(3, 10));
  /** A directory with the same log in a file. */
  const withFile = (): string => {
    const cwd = temporaryDirectory();
    writeFileSync(join(cwd, 'x.log'), input);
    return cwd;
  };

  it.each([['dump'], ['export'], ['stats', '--json'], ['inspect'], ['verify', '--json']])(
    'gives the same as its file: raft log %s',
    async (command, ...flags) => {
      const cwd = withFile();
      const [piped, file] = await Promise.all([
        raft(['log', command, '-', ...flags], { input, cwd }),
        raft(['log', command, 'x.log', ...flags], { cwd }),
      ]);
      expect(piped).toEqual({ ...file, stdout: file.stdout.replaceAll('x.log', '-') });
      expect(piped.stdout).not.toBe('');
    },
  );

  it('is compared with another one', async () => {
    const { code, stdout } = await raft(['log', 'diff', '-', 'x.log'], { input, cwd: withFile() });
    expect([code, stdout]).toEqual([0, expect.stringContaining('The logs agree')]);
  });

  it('cannot be repaired or followed, which need its file', async () => {
    const [repair, follow] = await Promise.all([
      raft(['log', 'repair', '-'], { input }),
      raft(['log', 'inspect', '-', '--follow'], { input }),
    ]);
    expect(repair).toMatchObject({ code: 2, stderr: expect.stringContaining('raft log repair FILE') });
    expect(follow).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('does not work with standard input'),
    });
  });
});

describe('a snapshot on standard output and input (-)', () => {
  const directory = temporaryDirectory(afterAll);
  let node: TestNode;

  beforeAll(async () => {
    node = await startNode(join(directory, 'data'));
    expect((await node.run('kv', 'put', 'a', '1')).code).toBe(0);
  });

  afterAll(async () => {
    await node.stop('SIGKILL');
  });

  it('is saved, checked and restored without a file', async () => {
    const cwd = temporaryDirectory();
    const save = spawnSync(process.execPath, [RUN, 'snapshot', 'save', '-', '--server', node.url], { cwd });
    expect([save.status, String(save.stderr)]).toEqual([0, '']);
    const shown = await raft(['snapshot', 'inspect', '-', '--json'], { input: save.stdout, cwd });
    expect(JSON.parse(shown.stdout)).toMatchObject({ file: '-', keys: 1, bytes: save.stdout.length });
    const args = ['snapshot', 'restore', '-', '--peers', '1=http://127.0.0.1:7600', '--output', 'new'];
    expect(await raft(args, { input: save.stdout, cwd })).toMatchObject({ code: 0 });
    expect(readdirSync(cwd)).toEqual(['new']);
    const cut = await raft(['snapshot', 'inspect', '-'], { input: save.stdout.subarray(0, -1) });
    expect(cut).toMatchObject({ code: 65, stderr: expect.stringContaining('damaged') });
  });

  it('does not go to a terminal, or together with JSON', async () => {
    const args = ['snapshot', 'save', '-', '--server', node.url];
    const terminal = new PtyTerminal(args, { columns: 100, rows: 20 });
    try {
      const { code, text } = await terminal.left();
      expect([code, text]).toEqual([2, expect.stringContaining('raft snapshot save FILE')]);
    } finally {
      terminal.close();
    }
    const json = await raft([...args, '--json']);
    expect(jsonLines(json.stdout)).toMatchObject([{ error: { code: 'usage' } }]);
  });

  it('can be a command too', async () => {
    const sent = await raft(['command', '--file', '-', '--server', node.url], { input: 'put b 2' });
    expect(sent.code).toBe(0);
    expect((await node.run('kv', 'get', 'b')).stdout).toBe('2');
  });
});

it('a certificate is shown from standard input', async () => {
  const cwd = temporaryDirectory();
  await raft(['tls', 'init'], { cwd });
  const shown = await raft(['tls', 'show', '-'], { input: readFileSync(join(cwd, 'tls/ca.crt')) });
  expect(shown).toMatchObject({ code: 0, stdout: expect.stringMatching(/^- +raft CA .* authority /m) });
});

it('nothing is created with the name -', async () => {
  const cwd = temporaryDirectory();
  const refused = await Promise.all(
    [
      ['cluster', 'up', '--dir', '-'],
      ['node', 'run', '--id', '1', '--data-dir', '-', '--listen', '127.0.0.1:0'],
      ['tls', 'init', '-'],
      ['tls', 'issue', 'ann', '--role', 'read', '--ca', '-'],
      ['recover', 'apply', '-'],
      ['chaos', '--history', '-'],
      ['status', '--server', '127.0.0.1:1', '--tls', '-'],
    ].map((args) => raft(args, { cwd })),
  );
  expect(refused.map(({ code }) => code)).toEqual(refused.map(() => 2));
  expect(readdirSync(cwd)).toEqual([]);
});
