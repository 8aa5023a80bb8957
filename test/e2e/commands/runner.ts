import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { assert } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { trackCommand } from '../../support/running-commands.ts';

export const RUN = fileURLToPath(new URL('../../../bin/run.js', import.meta.url));

/** Whether `cluster up` prints these depends on the speed of the host, so `Ended.stderr` omits them. `line` sees them. */
const START_NOTES =
  /^Waiting for .* to (start|follow the leader|enable all features|elect a leader \(term \d+\))\.\n/gm;

/** How a command ended. */
export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Standard input. */
  readonly input?: string | Uint8Array;
  /** `open`: standard input is a pipe that the test writes to and ends itself. */
  readonly stdin?: 'open';
  /** `own`: the command leads a process group, like one that a shell starts in a terminal. */
  readonly group?: 'own';
  /** The user and the group that the command runs as. Only root can choose. */
  readonly user?: number;
  /** The limit for the size of files, in the blocks of `ulimit -f`. */
  readonly fileBlocksMax?: number;
}

/** A running command. */
export interface RunningCommand {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  /** The first matching line of standard output or error. Rejects if the command ends without one. */
  line(pattern: RegExp): Promise<string>;
}

/** Runs the built `raft` to its end. */
export function raft(args: readonly string[], options: RunOptions = {}): Promise<Ended> {
  return startRaft(args, options).ended;
}

/** Starts the built `raft`, which is killed if it outlives the test file. */
export function startRaft(args: readonly string[], options: RunOptions = {}): RunningCommand {
  assert(
    existsSync(fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))),
    'build first: npm run build',
  );
  const [program, programArgs] = callOf(args, options);
  const child = spawn(program, programArgs, {
    cwd: options.cwd,
    ...(options.user === undefined ? {} : { uid: options.user, gid: options.user }),
    env: { ...createEnvironment(), ...options.env },
    stdio: [options.input === undefined && options.stdin === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
    detached: options.group === 'own',
  });
  trackCommand(child);
  // A command that fails may not read its input.
  child.stdin?.on('error', () => {});
  if (options.stdin === undefined) child.stdin?.end(options.input);
  let stdout = '';
  let stderr = '';
  child.stdout?.setEncoding('utf8').on('data', (chunk: string) => (stdout += chunk));
  child.stderr?.setEncoding('utf8').on('data', (chunk: string) => (stderr += chunk));
  const ended = new Promise<Ended>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => resolve({ code, signal, stdout, stderr: stderr.replace(START_NOTES, '') }));
  });
  return { child, ended, line: (pattern) => firstLine(child, ended, pattern) };
}

/** Like `startRaft`, but also kills the command when the current test finishes. */
export function startInTest(args: readonly string[]): RunningCommand {
  const command = startRaft(args);
  onTestFinished(() => void command.child.kill('SIGKILL'));
  return command;
}

/**
 * The arguments with a limit of a minute where a command would give up after five seconds: on a busy machine a node may
 * need longer to answer.
 */
export function patient(args: readonly string[]): readonly string[] {
  const asksNodes = ['kv', 'command', 'leader'].includes(args[0] ?? '');
  return asksNodes && !args.includes('--timeout') ? [...args, '--timeout', '60'] : args;
}

/** A cluster of one node. */
export interface TestNode {
  readonly url: string;
  readonly dataDir: string;
  readonly running: RunningCommand;
  /** Runs a command on it. */
  run(...args: readonly string[]): Promise<Ended>;
  /** Restarts it. */
  start(...flags: readonly string[]): Promise<void>;
  /** Stops it cleanly, or with another signal. */
  stop(signal?: NodeJS.Signals): Promise<Ended>;
}

/** Starts a node on a free port, and waits until it has appended the entries that begin a cluster. */
export async function startNode(dataDir: string, ...flags: readonly string[]): Promise<TestNode> {
  const url = await unusedUrl();
  const launch = async (more: readonly string[]): Promise<RunningCommand> => {
    const command = startRaft(['node', 'run', '--data-dir', dataDir, ...more]);
    await command.line(/ listens on /);
    return command;
  };
  let running = await launch(['--id', '18446744073709551615', '--listen', new URL(url).host, ...flags]);
  await eventually('the node has applied the feature level', async () => {
    const { level, levelMax } = (await (await fetch(`${url}/raft/status`)).json()) as NodeStatus;
    return level === levelMax || undefined;
  });
  return {
    url,
    dataDir,
    get running() {
      return running;
    },
    run: (...args) => raft([...patient(args), '--server', url]),
    start: async (...more) => {
      running = await launch(more);
    },
    stop: (signal = 'SIGTERM') => {
      running.child.kill(signal);
      return running.ended;
    },
  };
}

/** The URL of a port that nothing listens on. */
export async function unusedUrl(): Promise<string> {
  const [port] = await reservePorts(1);
  return `http://127.0.0.1:${port}`;
}

/** Parses output with one JSON document per line. */
export function jsonLines(text: string): readonly unknown[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
}

/** The program and its arguments. Only a shell can set a limit for the size of files. */
function callOf(
  args: readonly string[],
  { fileBlocksMax }: RunOptions,
): readonly [program: string, args: readonly string[]] {
  if (fileBlocksMax === undefined) return [process.execPath, [RUN, ...args]];
  return ['sh', ['-c', `ulimit -f ${fileBlocksMax} && exec "$0" "$@"`, process.execPath, RUN, ...args]];
}

/** The environment of a command. That of Vitest would change React and colours. */
export function createEnvironment(): NodeJS.ProcessEnv {
  const { PATH, HOME, TMPDIR } = process.env;
  return { PATH, HOME, TMPDIR, TZ: 'UTC' };
}

function firstLine(child: ChildProcess, ended: Promise<Ended>, pattern: RegExp): Promise<string> {
  return new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      if (stream === null) continue;
      createInterface({ input: stream }).on('line', (line) => {
        if (pattern.test(line)) resolve(line);
      });
    }
    void ended.then((end) => reject(new Error(`No line matches ${pattern}: ${JSON.stringify(end)}`)));
  });
}

/** Whether a user can run Node and read this checkout. It does not run raft, whose failure must not skip a test. */
export function canReadCheckout(user: { readonly uid?: number; readonly gid?: number }): boolean {
  return spawnSync(process.execPath, ['--check', RUN], { ...user, cwd: '/' }).status === 0;
}
