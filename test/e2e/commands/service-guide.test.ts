// Runs the code of docs/guides/service.md: its own tests, and the service against a cluster with TLS.

import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { exampleIn, readDocument } from '../../docs/markdown.ts';
import { expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { createWorkspace } from '../../docs/workspace.ts';
import { requireProgram } from '../../support/programs.ts';
import { reserveBasePort, reservePorts } from '../../support/reserve-ports.ts';
import { createEnvironment, raft } from './runner.ts';

const GUIDE = readDocument('docs/guides/service.md');
const SHOP_PARTS = ['flags', 'limit', 'token', 'sessions', 'job'];
const PATIENCE = { timeout: 30_000, interval: 50 };

function saveShop(): string {
  const cwd = createWorkspace();
  writeFileSync(join(cwd, 'shop.mjs'), SHOP_PARTS.map((name) => exampleIn(GUIDE, name)).join('\n'));
  for (const file of ['shop.test.mjs', 'server.mjs']) writeFileSync(join(cwd, file), exampleIn(GUIDE, file));
  return cwd;
}

it('the tests in docs/guides/service.md pass', async () => {
  const args = ['--test', '--test-reporter=tap', 'shop.test.mjs'];
  const { all, exitCode } = await execa(process.execPath, args, { cwd: saveShop(), all: true, reject: false });
  expect(exitCode, all).toBe(0);
  expect(all).toContain(`# pass ${GUIDE.match(/^test\(/gm)?.length}\n`);
});

it('the service in docs/guides/service.md runs with a scoped certificate, and answers as shown', async (context) => {
  requireProgram('curl', context);
  const cwd = saveShop();
  const basePort = await reserveBasePort();
  const [port] = await reservePorts(1);
  // One node prints the same as three, and has no elections.
  const up = await raft(['cluster', 'up', '-n', '1', '--tls', '--detach', '--base-port', basePort], { cwd });
  onTestFinished(async () => void (await raft(['cluster', 'down'], { cwd })));
  expect(up.code, up.stderr).toBe(0);

  let output = '';
  const shell = (command: string) => {
    const TOKEN = /^Mail to ann: (.*)$/m.exec(output)?.[1] ?? '';
    const env = { ...createEnvironment(), PATH: `${cwd}${delimiter}${process.env.PATH}`, PORT: `${port}`, TOKEN };
    const options = { cwd, env, extendEnv: false, shell: 'bash', stdin: 'ignore', all: true, reject: false } as const;
    return execa(command.replace(':8080', `:${port}`), options);
  };
  const check = async (example: { command: string; shown: string }) => {
    const { all, exitCode } = await shell(example.command);
    expect(exitCode, `${example.command}\n${all}`).toBe(0);
    expectShown(all, example);
  };
  const [issue, ...requests] = findConsoleExamples(GUIDE);
  if (issue !== undefined) await check(issue);

  const start = exampleIn(GUIDE, 'start').replace(/(?<=RAFT_SERVER=).*/, `127.0.0.1:${basePort}`);
  const server = shell(start.replace(' node ', ' exec node '));
  onTestFinished(async () => {
    server.kill('SIGKILL');
    await server;
  });
  server.all.on('data', (chunk) => (output += chunk));
  await vi.waitFor(() => expect(output).toMatch(/The shop is open.*Open sessions: 0/s), PATIENCE);
  await check({ command: 'curl -s 127.0.0.1:8080/health', shown: 'ok' });
  for (const example of requests) {
    if (example.command.includes('$TOKEN')) await vi.waitFor(() => expect(output).toContain('Mail to ann'), PATIENCE);
    // A flag reaches the service a moment after its write.
    await (example.shown.includes('turned off') ? vi.waitFor(() => check(example), PATIENCE) : check(example));
  }

  server.kill('SIGTERM');
  expect(await server).toMatchObject({ exitCode: 0, stderr: '' });
});
