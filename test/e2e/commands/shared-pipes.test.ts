import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';

const PROGRAM = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

it.runIf(process.platform === 'linux').each([
  ['pipes', 'true | sh -c "$0" "$@" 2>&1 | cat'],
  ['sockets', 'sh -c "$0" "$@"'],
])('a command that waits leaves shared %s blocking', async (_, script) => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const requested = once(server, 'request');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const command = [process.execPath, PROGRAM, 'kv', 'watch', 'key', '--server', url];
  const shell = execa('sh', ['-c', script, 'echo $$; exec "$0" "$@"', ...command], { reject: false });
  const pid = Number.parseInt(String(await once(shell.stdout, 'data')), 10);
  onTestFinished(async () => {
    process.kill(pid);
    await shell;
  });
  await requested;
  for (const fd of [0, 1, 2]) expect(readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'utf8')).toMatch(/flags:\s*\d*000\d\n/);
});

it('an error that is larger than its pipe arrives whole', async () => {
  const flag = `--${'x'.repeat(100_000)}y`;
  const { stdout } = await execa('sh', ['-c', '"$0" "$@" 2>&1 | cat', process.execPath, PROGRAM, 'status', flag]);
  expect(stdout.includes(flag)).toBe(true);
});
