import { fileURLToPath } from 'node:url';
import type { Interfaces } from '@oclif/core';
import { flush } from '@oclif/core/flush';
import { run } from '@oclif/core/run';
import { formatJsonLine } from '../lib/text/json-line.ts';
import { keepUserEnvironment } from './environment.ts';
import { failureJson, failureOf, failureText, isUnknownCommand, requestedExitCode } from './failure.ts';
import { commandNames, unknownCommand } from './unknown-command.ts';

export interface Program {
  /** The directory of package.json, as a file URL. */
  readonly root: URL;
  /** The variables of the process, before any was changed. */
  readonly environment?: NodeJS.ProcessEnv;
  /** Replaces package.json and the manifest, to run from the sources. */
  readonly plugins?: Map<string, Interfaces.Plugin>;
}

/** Runs the command line. Commands report their own failures; this reports those before a command runs. */
export async function main(args: readonly string[], program: Program): Promise<void> {
  keepUserEnvironment(program.environment ?? process.env);
  respectNoColor();
  try {
    await run(asFlags(args), loadOptions(program));
    // If the reader has closed standard output, it is never flushed.
    if (process.stdout.writable) await flush();
  } catch (error) {
    const exitCode = requestedExitCode(error) ?? report(await explained(error, args, program), args);
    // Ending the process at once would cut off output to a pipe.
    if (process.stdout.writable) await flush().catch(() => {});
    process.exit(exitCode);
  }
}

/** `raft help kv put` and `raft version` are what people try first. */
function asFlags(args: readonly string[]): string[] {
  if (args[0] === 'help') return [...args.slice(1), '--help'];
  return args.length === 1 && args[0] === 'version' ? ['--version'] : [...args];
}

function loadOptions(program: Program): Interfaces.LoadOptions {
  const { root, plugins } = program;
  return { root: fileURLToPath(root), plugins };
}

/** Replaces oclif's error for an unknown command by one with a suggestion. */
async function explained(error: unknown, args: readonly string[], { root }: Program): Promise<unknown> {
  return isUnknownCommand(error) ? unknownCommand(args, await commandNames(root)) : error;
}

/** Prints the failure as text or JSON, and returns its exit code. */
function report(error: unknown, args: readonly string[]): number {
  const failure = failureOf(error);
  if (args.includes('--json')) process.stdout.write(formatJsonLine(failureJson(failure)));
  else process.stderr.write(failureText(failure));
  if (process.env.DEBUG !== undefined && error instanceof Error) process.stderr.write(`${error.stack}\n`);
  return failure.exitCode;
}

/** Some libraries know only FORCE_COLOR, not https://no-color.org. */
function respectNoColor(): void {
  const { NO_COLOR } = process.env;
  if (NO_COLOR !== undefined && NO_COLOR !== '') process.env.FORCE_COLOR = '0';
}
