import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';

// With timeouts of an hour, anything that a call leaves behind hangs this test.
const PROGRAM = `
  const { createClient } = await import(${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))});
  const options = { servers: process.argv[1], timeoutMs: 3_600_000, serverTimeoutMs: 3_600_000 };
  const [client, closed] = [createClient(options), createClient(options)];
  const stop = new AbortController();
  const { signal } = stop;
  const calls = [
    client.get('k', { signal }),
    client.get('k', { signal, consistency: 'stale' }),
    client.put('k', 'v', { signal }),
    client.leader({ signal }),
    client.transferLeadership(null, { signal }),
    client.lock('job', { signal }),
    closed.lease(),
    closed.elect('job'),
  ];
  process.stdin.resume().once('end', () => {
    stop.abort();
    closed.close();
  });
  console.log((await Promise.allSettled(calls)).map(({ reason }) => reason.code).join());`;

it('a program exits once its calls to a hung server are cancelled', async () => {
  const server = createServer((socket) => socket.on('error', () => {}).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const child = execa(process.execPath, ['--input-type=module', '--eval', PROGRAM, address]);
  onTestFinished(() => {
    child.kill();
    server.close();
  });
  await once(server, 'connection');
  child.stdin.end();

  expect((await child).stdout).toBe(new Array(8).fill('stopping').join());
});
