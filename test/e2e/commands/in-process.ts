// Runs log commands of the built program in the test's process, which saves loading Node and the bundle for each.
// While one runs, it owns the working directory, the environment and the standard streams, and blocks the event loop.
// So a test that has clients or servers of its own at work must use `runner.ts`.
//
// log.test.ts, log-failures.test.ts and etcd-past.test.ts keep real processes, for each log command and exit code.

import { Console } from 'node:console';
import { createRequire } from 'node:module';
import { Writable } from 'node:stream';
import { afterAll } from 'vitest';
import { createEnvironment, type Ended, type RunOptions, raft as runInChild } from './runner.ts';

const ROOT = new URL('../../../', import.meta.url);
const START_DIRECTORY = process.cwd();

const COMMANDS = [
  'bisect',
  'blame',
  'diff',
  'dump',
  'export',
  'inspect',
  'repair',
  'state',
  'stats',
  'undelete',
  'verify',
];

/** These read standard input, connect, keep running, lock a data directory or load code that would stay loaded. */
const NEEDS_PROCESS = /^(-|\/dev\/.*|--(server|follow|apply|machine))(=|$)|=-$/;

const EXIT = new Error('The command has exited.');

let queue: Promise<unknown> = Promise.resolve();

/** The program registers its removal of temporary copies only once, so it has to run again for later commands. */
const exitListeners = new Set<(code: number) => void>();
afterAll(() => {
  for (const listener of exitListeners) listener(0);
});

/** Like `raft` of `runner.ts`, which it calls for any command or option that needs a process of its own. */
export function raft(args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  const { cwd = START_DIRECTORY, ...others } = options;
  const canRunHere =
    args[0] === 'log' &&
    COMMANDS.includes(args[1] ?? '') &&
    !args.some((arg) => NEEDS_PROCESS.test(arg)) &&
    Object.values(others).every((value) => value === undefined);
  if (!canRunHere) return runInChild(args, { ...options, cwd });
  const ended = queue.then(() => run(args, cwd));
  queue = ended.catch(() => {});
  return ended;
}

async function run(args: readonly string[], cwd: string): Promise<Ended> {
  const [stdout, stderr] = [createCapture(), createCapture()];
  const environment = createEnvironment();
  const previousListeners = process.listeners('exit');
  let code: number | undefined;
  const exit = (requested = process.exitCode): never => {
    code ??= Number(requested ?? 0);
    throw EXIT;
  };
  process.chdir(cwd);
  const restorers = [
    replaceProperties(process, {
      argv: [process.execPath, 'raft', ...args],
      // What bin/run.js sets.
      env: { HOME: '/', ...environment, NODE_ENV: 'production', SHELL: '/bin/sh' },
      stdout: stdout.stream,
      stderr: stderr.stream,
      exit,
    }),
    replaceProperties(globalThis, { console: new Console(stdout.stream, stderr.stream) }),
  ];
  try {
    // Vitest would transform an imported bundle. It is loaded here because libraries read the environment as they load.
    const { main }: typeof import('../../../src/cli/main.ts') = createRequire(ROOT)('./dist/cli/main.js');
    await main(args, { root: ROOT, environment });
    code ??= Number(process.exitCode ?? 0);
  } catch (error) {
    if (error !== EXIT) throw error;
  } finally {
    for (const restore of restorers) restore();
    process.exitCode = undefined;
    process.chdir(START_DIRECTORY);
    for (const listener of process.listeners('exit').filter((each) => !previousListeners.includes(each))) {
      process.off('exit', listener);
      exitListeners.add(listener);
      listener(code ?? 1);
    }
  }
  return { code: code ?? null, signal: null, stdout: stdout.getText(), stderr: stderr.getText() };
}

function createCapture(): { readonly stream: Writable; getText(): string } {
  const chunks: Buffer[] = [];
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      // The writer may reuse its buffer.
      chunks.push(Buffer.from(chunk));
      done();
    },
  });
  return { stream, getText: () => Buffer.concat(chunks).toString() };
}

/** Returns a function that restores the properties, including any that were getters. */
function replaceProperties(target: object, values: Readonly<Record<string, unknown>>): () => void {
  const previous = Object.keys(values).map((name) => [name, Object.getOwnPropertyDescriptor(target, name)]);
  for (const [name, value] of Object.entries(values))
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
  return () => void Object.defineProperties(target, Object.fromEntries(previous));
}
