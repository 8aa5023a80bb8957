import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

it('commands use the only cluster that answers, warn once, and exit', async () => {
  const dir = temporaryDirectory();
  await using node = await startNode({ dataDir: join(dir, 'node'), listen: '127.0.0.1:0' });
  await node.client.put('color', 'blue', { timeoutMs: 60_000 });
  const servers = [...(await reservePorts(2)).map((port) => `127.0.0.1:${port}`), node.url].join(',');

  for (const command of [
    ['kv', 'get', 'color'],
    ['config', 'get'],
    ['snapshot', 'save', join(dir, 'snapshot')],
    ['backup', join(dir, 'backup'), '--once'],
  ]) {
    const { code, stderr } = await raft([...command, '--server', servers]);

    expect([code, stderr.match(/^Warning: Using cluster .* provisionally/gm)?.length], stderr).toEqual([0, 1]);
  }
});

it('a program exits although several of its clients still ask silent addresses', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await node.client.put('color', 'blue', { timeoutMs: 60_000 });
  await using silent = createServer((socket) => void socket.on('error', () => {}).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`;
  // The clients start apart, so that their requests would overlap for ever.
  const program = `
    const { createClient } = await import(${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))});
    const servers = ${JSON.stringify([`${url}/a`, `${url}/b`, node.url])};
    const read = () => createClient({ servers, timeoutMs: 60_000 }).get('color').then(console.log);
    for (const delayMs of [0, 400, 800, 1_200]) setTimeout(read, delayMs);`;

  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    timeout: 60_000,
  });

  expect(stdout).toBe('blue\n'.repeat(4));
});

it('config get waits for silent addresses, although it waits less for a leader', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await node.client.leader({ timeoutMs: 60_000 });
  await using first = createServer((socket) => void socket.on('error', () => {}).resume());
  await using second = createServer((socket) => void socket.on('error', () => {}).resume());
  await Promise.all([first, second].map((silent) => once(silent.listen(0, '127.0.0.1'), 'listening')));
  const servers = [...[first, second].map((silent) => `127.0.0.1:${(silent.address() as AddressInfo).port}`), node.url];

  const { code, stderr } = await raft(['config', 'get', '--server', servers.join(',')]);

  expect([code, stderr]).toEqual([0, expect.stringContaining('provisionally')]);
});
