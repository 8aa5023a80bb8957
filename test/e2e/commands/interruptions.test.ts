import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { assert } from '../../../src/lib/assert.ts';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startRaft } from './runner.ts';

const MIXED = fixturePath('seed-log/mixed.log');

it('a command shows a stack trace only with DEBUG', async () => {
  // No command handles a file in place of a directory.
  const cwd = temporaryDirectory();
  await writeFile(join(cwd, 'file'), '');
  const args = ['node', 'run', '--id', '1', '--data-dir', 'file', '--listen', '127.0.0.1:7999'];

  const quiet = await raft(args, { cwd });
  const debugged = await raft(args, { cwd, env: { DEBUG: '*' } });

  expect(quiet.stderr).not.toMatch(/^ {4}at /m);
  expect(debugged.stderr).toMatch(/^ {4}at /m);
  expect(debugged.code).toBe(quiet.code);
});

describe('standard output', () => {
  it('can be closed by its reader, and the command ends quietly', async () => {
    const { child, ended } = startRaft(['log', 'dump', MIXED]);
    child.stdout?.once('data', () => child.stdout?.destroy());

    expect(await ended).toMatchObject({ code: 0, stderr: '' });
  });

  it('has no colours with NO_COLOR, even with FORCE_COLOR', async () => {
    const { stdout } = await raft(['--help'], { env: { NO_COLOR: '1', FORCE_COLOR: '3' } });

    expect(stdout).not.toContain('\u001b[');
  });
});

describe('a signal', () => {
  it.each([
    ['SIGTERM', 143],
    ['SIGHUP', 129],
  ] as const)('%s ends a command with exit code %i', async (signal, exitCode) => {
    const { child, ended } = startRaft(['log', 'inspect', MIXED, '--follow']);
    // Once it has printed something, it runs.
    child.stdout?.once('data', () => child.kill(signal));

    expect((await ended).code).toBe(exitCode);
  });

  it.each([
    ['of a key', ['kv', 'put', 'key', 'value'], /^Interrupted before the response\. The command may have been applied/],
    ['of many commands', ['command', '-'], /^Interrupted before the response\. Line 1 may have been applied/],
  ])('ends a waiting write %s, and tells that it may have been applied', async (_what, args, said) => {
    const silent = await silentServer();

    const { child, ended } = startRaft([...args, '--server', silent.url], { input: 'put key value\n' });
    await silent.asked;
    child.kill('SIGINT');

    const { code, stdout, stderr } = await ended;
    expect({ code, stdout }).toEqual({ code: 130, stdout: '' });
    expect(stderr).toMatch(said);
  });

  it('ends a waiting read quietly', async () => {
    const silent = await silentServer();

    const { child, ended } = startRaft(['kv', 'get', 'key', '--server', silent.url]);
    await silent.asked;
    child.kill('SIGINT');

    expect(await ended).toMatchObject({ code: 130, stdout: '', stderr: '' });
  });
});

/** A server that never answers. `asked` resolves when it has received something. */
async function silentServer(): Promise<{ readonly url: string; readonly asked: Promise<unknown> }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => {});
    socket.once('data', () => server.emit('asked'));
  });
  const asked = once(server, 'asked');
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const address = server.address();
  assert(typeof address === 'object' && address !== null, 'A server without an address');
  return { url: `http://127.0.0.1:${address.port}`, asked };
}
