// Runs the console examples of the guides to the key-value store and the library, in the order of each page.

import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { delimiter, join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { exampleIn, readDocument } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { createWorkspace } from '../../docs/workspace.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { reserveBasePort, reservePorts } from '../../support/reserve-ports.ts';
import { createEnvironment, raft, startRaft } from './runner.ts';

const readGuide = (name: string) => readDocument(`docs/guides/${name}.md`);

function findExamples(guide: string): readonly ConsoleExample[] {
  const examples = findConsoleExamples(readGuide(guide));
  expect(examples, guide).not.toEqual([]);
  return examples;
}

/** Starts a local cluster. One node prints the same as three, and has no elections. */
async function startCluster(cwd: string): Promise<void> {
  const up = await raft(['cluster', 'up', '-n', '1', '--detach', '--base-port', await reserveBasePort()], { cwd });
  onTestFinished(async () => void (await raft(['cluster', 'down'], { cwd })));
  expect(up.code, up.stderr).toBe(0);
}

/** Runs an example in a shell, checks its exit code and output, and returns the output. */
async function checkExample(example: ConsoleExample, cwd: string, variables = {}): Promise<string> {
  const typed = example.command.replace(/^raft (kv \w+|lock|command|query|upgrade finish)/, '$& --timeout 60');
  const env = { ...createEnvironment(), PATH: `${cwd}${delimiter}${process.env.PATH}`, ...variables };
  const options = { cwd, env, extendEnv: false, shell: 'bash', stdin: 'ignore', all: true, reject: false } as const;
  const { all, exitCode } = await execa(typed, options);
  expect(exitCode, `${typed}\n${all}`).toBe(example.shown.startsWith('Error:') ? 3 : 0);
  expectShown(all.replaceAll(`${hostname()}:`, 'host-a:'), example);
  return all;
}

it('docs/guides/key-value.md shows what its commands print', async () => {
  const cwd = createWorkspace();
  await startCluster(cwd);
  let firstIndex: string | undefined;
  for (const { command, shown } of findExamples('key-value')) {
    const printed = await checkExample({ command: command.replace(/(?<=--from )\d+/, `${firstIndex}`), shown }, cwd);
    firstIndex ??= /index (\d+)/.exec(printed)?.[1];
  }
});

/** `raft lock` explains a skipped run only on a terminal. */
async function checkSkippedRun(example: ConsoleExample, cwd: string): Promise<void> {
  const terminal = new PtyTerminal(example.command.split(' ').slice(1), { columns: 120, rows: 24, cwd });
  onTestFinished(() => terminal.close());
  await terminal.shows(/last-run\/nightly/);
  expect(await terminal.left()).toMatchObject({ code: 0 });
  expectShown(terminal.text, example);
}

it('docs/guides/locks.md shows what its commands print', async () => {
  const cwd = createWorkspace();
  await startCluster(cwd);
  writeFileSync(join(cwd, 'deploy.sh'), '#!/bin/sh\necho deploying\nexec sleep 600\n', { mode: 0o755 });
  const holder = startRaft(['lock', 'deploy', '--ttl', '10m', '--timeout', '60', '--', './deploy.sh'], { cwd });
  onTestFinished(async () => {
    holder.child.kill('SIGTERM');
    await holder.ended;
  });
  await holder.line(/deploying/);
  let lease: string | undefined;
  for (const { command, shown } of findExamples('locks')) {
    const example = { command: command.replace(/(?<="lease":)\d+/, `${lease}`), shown };
    if (shown.startsWith('Skipped')) await checkSkippedRun(example, cwd);
    else lease = /^deploy .* (\d+) +\d+$/m.exec(await checkExample(example, cwd))?.[1] ?? lease;
  }
});

it('the queue of docs/guides/library.md runs and is upgraded as the guides show', async () => {
  const cwd = createWorkspace();
  writeFileSync(join(cwd, 'package.json'), '{"type":"module"}');
  const save = (file: string, guide: string, name = file) =>
    writeFileSync(join(cwd, file), exampleIn(readGuide(guide), name));
  const addresses = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const PEERS = addresses.join();
  const startServer = (LISTEN: string) => {
    const env = { DATA: `data/${addresses.indexOf(LISTEN)}`, LISTEN, PEERS };
    const server = execa(process.execPath, ['server.ts'], { cwd, env, reject: false });
    onTestFinished(async () => {
      server.kill('SIGKILL');
      await server;
    });
    return server;
  };
  // Ask for the status again, as a reader would, until the nodes have started.
  const check = async (example: ConsoleExample) => {
    const attempt = () => checkExample(example, cwd, { RAFT_SERVER: PEERS });
    await (example.command === 'raft status' ? vi.waitFor(attempt, { timeout: 60_000, interval: 500 }) : attempt());
  };

  save('queue.ts', 'library');
  save('server.ts', 'library');
  const servers = addresses.map(startServer);
  for (const example of findExamples('library')) await check(example);

  save('queue-v1.ts', 'library', 'queue.ts');
  save('queue.ts', 'library-production');
  // The page shows the status after the first restart, and after the last.
  const restartsBefore = [[0], [1, 2]];
  for (const [step, example] of findExamples('library-production').entries()) {
    for (const position of restartsBefore[step] ?? []) {
      const server = requirePresent(servers[position], 'a server');
      server.kill('SIGTERM');
      await server;
      void startServer(requirePresent(addresses[position], 'its address'));
    }
    await check(example);
  }
});
