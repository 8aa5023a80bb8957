import { spawn, spawnSync } from 'node:child_process';
import { closeSync, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode, type TestNode } from './runner.ts';

const RUN = join(import.meta.dirname, '../../../bin/run.js');

const directory = temporaryDirectory(afterAll);
let node: TestNode;

beforeAll(async () => {
  node = await startNode(join(directory, 'data'));
});

afterAll(async () => {
  await node.stop('SIGKILL');
});

const at = (...args: string[]) => patient([...args, '--server', node.url]);
const lastIndex = async () => /"lastIndex":\d+/.exec(await (await fetch(`${node.url}/raft/status`)).text())?.[0];

describe('a value', () => {
  it('is returned unchanged: with line breaks, a byte-order mark, or NUL', async () => {
    for (const value of ['two\r\nlines\r\n', '\uFEFFmark', 'a\0b', 'end\r', ' \n', 'caf\u00e9']) {
      expect(await raft(at('kv', 'put', 'k', '-'), { input: value })).toMatchObject({ code: 0 });
      expect(await raft(at('kv', 'get', 'k'))).toMatchObject({ code: 0, stdout: value });
    }
    expect(await raft(at('kv', 'put', 'k', ''))).toMatchObject({ code: 0 });
    expect((await raft(at('kv', 'get', 'k'))).stdout).toBe('');
  });

  it('that is not UTF-8 is refused before anything is written', async () => {
    const before = await lastIndex();
    const latin1 = Buffer.from('caf\u00e9', 'latin1');
    const utf16 = await raft(at('kv', 'put', 'k', '-'), { input: Buffer.from('\uFEFFa', 'utf16le') });
    expect(utf16).toMatchObject({ code: 2, stderr: expect.stringContaining('Standard input is UTF-16.') });
    const piped = await raft(at('kv', 'put', 'k', '-'), { input: latin1 });
    expect(piped).toMatchObject({ code: 2, stderr: expect.stringContaining('not UTF-8') });
    // Only a shell can give a program such an argument.
    const script = 'word=$(printf "caf\\351"); "$0" "$1" "$2" "$3" "$word" "$word" --server "$4"';
    for (const command of [
      ['kv', 'put'],
      ['kv', 'cas'],
    ]) {
      const args = ['-c', script, process.execPath, RUN, ...command, node.url];
      const { status, stderr } = spawnSync('sh', args, { encoding: 'utf8' });
      expect([status, stderr]).toEqual([2, expect.stringMatching(/is not UTF-8.*\n.*--file/)]);
    }
    expect(await lastIndex()).toBe(before);
  });
});

describe('a write whose output gets lost', () => {
  it.skipIf(!existsSync('/dev/full'))('on a full disk fails, and names the output as the reason', () => {
    const full = openSync('/dev/full', 'w');
    const args = [RUN, ...at('kv', 'put', 'k', 'v')];
    const { status, stderr } = spawnSync(process.execPath, args, {
      stdio: ['ignore', full, 'pipe'],
      encoding: 'utf8',
    });
    closeSync(full);
    expect(status).not.toBe(0);
    expect(stderr).toMatch(/^Error: Could not write the output: .*ENOSPC/);
  });

  it('because its reader is gone succeeds quietly', async () => {
    const child = spawn(process.execPath, [RUN, ...at('kv', 'put', 'k', 'v')], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    requirePresent(child.stdout, 'standard output').destroy();
    const ended = new Promise((resolve) => child.once('exit', resolve));
    expect(await text(requirePresent(child.stderr, 'standard error'))).toBe('');
    expect(await ended).toBe(0);
  });
});
