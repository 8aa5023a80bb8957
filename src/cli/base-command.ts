import { once } from 'node:events';
import { Command } from '@oclif/core/command';
import { ExitError } from '@oclif/core/errors';
import type { FlagInput, Input, ParserOutput } from '@oclif/core/interfaces';
import { OtherClusterError } from '../client/other-cluster-error.ts';
import { getExitCode } from '../lib/errors.ts';
import { classifyDiskError } from '../lib/fs-errors.ts';
import { formatJsonLine } from '../lib/text/json-line.ts';
import { DEFAULT_CLUSTER_DIR, withProgramName } from '../operate/local/names.ts';
import {
  clusterFlagsIn,
  clusterFlagsInArgv,
  repeatClusterFlags,
  type ServerFlags,
  serverVariable,
} from './cluster/cluster-flags.ts';
import { type Failure, failureJson, failureOf, failureText, requestedExitCode } from './failure.ts';
import { refuseBrokenText } from './flags/values.ts';
import { type EndingSignal, onEndingSignal, signalExitCode } from './io/signals.ts';
import { withUsage } from './unknown-command.ts';

/** Flags or arguments by name, as oclif parses them. */
type Parsed = Readonly<Record<string, unknown>>;

const INTERRUPTED =
  'Interrupted before the response. The command may have been applied: check before you repeat it.';

/**
 * The base class of all commands:
 *
 * - With `--json`, a failure is `{"error":{"code","message","suggestions"}}` on standard output. The exit code is the
 *   same.
 * - Commands print their results instead of returning them, so that oclif does not drop falsy values and bigints.
 * - Suggested commands repeat the `--dir`, `--server` or `--join` that the user gave.
 * - If the reader of standard output closes it (`| head`), the command ends quietly, unless it calls `continueWithoutOutput`.
 * - SIGINT, SIGTERM and SIGHUP end it with 130, 143 and 129, unless it calls `takeSignals`.
 */
export abstract class BaseCommand extends Command {
  static override enableJsonFlag = true;
  /** oclif leaves this undefined in a command without flags of its own. */
  static override flags: FlagInput = {};

  #onSignal: (signal: EndingSignal) => void = (signal) => process.exit(signalExitCode(signal));
  #releaseSignals: () => void = () => {};
  /** The flags that find the cluster, as the user gave them. */
  #clusterFlags: ServerFlags = {};
  /** Whether the nodes are named by their addresses, so that `raft cluster` does not work on them. */
  #hasNoDirectory = false;
  #runsWithoutOutput = false;
  /** Whether standard output is closed or full. Nothing more is written to it. */
  #isOutputClosed = false;
  /** The exit code of a failure that is already being printed. */
  #failedWith = 0;

  abstract override run(): Promise<void>;

  protected override async init(): Promise<void> {
    await super.init();
    // One listener for the whole run: a signal could get lost between two.
    this.#releaseSignals = onEndingSignal((signal) => this.#onSignal(signal));
    // oclif's listener handles only EPIPE, and throws if the terminal is gone.
    process.stdout.removeAllListeners('error').on('error', (error) => this.#outputBroken(error));
    process.stderr.on('error', () => {});
  }

  protected override async parse<F extends Parsed, B extends Parsed, A extends Parsed>(
    options?: Input<F, B, A>,
    argv?: string[],
  ): Promise<ParserOutput<F, B, A>> {
    refuseBrokenText(argv ?? this.argv);
    // The rest of the command line may be wrong.
    this.#setClusterFlags(clusterFlagsInArgv(argv ?? this.argv));
    const parsed = await super.parse<F, B, A>(options, argv);
    this.#setClusterFlags(clusterFlagsIn(parsed.flags));
    return parsed;
  }

  #setClusterFlags(place: ServerFlags): void {
    const { flags } = this.ctor;
    const hasVariable = serverVariable(place) !== undefined;
    // A command without --server ignores RAFT_SERVER. A command that it suggests must do so too.
    const isLocal = 'dir' in flags && !('server' in flags);
    this.#clusterFlags = isLocal && hasVariable ? { dir: DEFAULT_CLUSTER_DIR } : place;
    this.#hasNoDirectory = place.server !== undefined || ('server' in flags && hasVariable);
  }

  protected override async finally(error: Error | undefined): Promise<void> {
    this.#releaseSignals();
    // oclif would wait until standard output is flushed.
    if (this.#isOutputClosed) process.exit(requestedExitCode(error) ?? this.#failedWith);
    await super.finally(error);
  }

  /** Prints the failure as text or JSON, then ends with its exit code. */
  protected override async catch(error: unknown): Promise<never> {
    if (requestedExitCode(error) !== undefined) throw error;
    const explained = await this.#withDirectory(error);
    const failure = this.#withClusterFlags(withUsage(failureOf(explained), error, this.ctor));
    this.#failedWith = failure.exitCode;
    if (this.jsonEnabled()) this.printJson(failureJson(failure));
    else process.stderr.write(failureText(failure));
    if (process.env.DEBUG !== undefined && error instanceof Error) process.stderr.write(`${error.stack}\n`);
    throw new ExitError(failure.exitCode);
  }

  #outputBroken(error: Error): void {
    if (this.#isOutputClosed) return;
    this.#isOutputClosed = true;
    const code = 'code' in error ? String(error.code) : '';
    const isClosed = code === 'EPIPE' || code === 'ECONNRESET' || (code === 'EIO' && process.stdout.isTTY);
    if (!isClosed) {
      this.#failedWith = getExitCode(classifyDiskError(error));
      this.note(`Error: Could not write the output: ${error.message}.`);
    }
    if (!this.#runsWithoutOutput) this.outputClosed();
  }

  /** Names the cluster that the command has found without the usual flags, for commands that it suggests. */
  protected foundBy(place: ServerFlags): void {
    this.#clusterFlags = place;
  }

  /** Called when standard output is closed or full. */
  protected outputClosed(): void {
    process.exit(this.#failedWith);
  }

  /** From here on, the command changes something, and must finish even if standard output is closed or full. */
  protected continueWithoutOutput(): void {
    this.#runsWithoutOutput = true;
  }

  /** Replaces the handler of ending signals. */
  protected takeSignals(handler: (signal: EndingSignal) => void): void {
    this.#onSignal = handler;
  }

  /** From now on, a signal ends the process without any of its code. */
  protected releaseSignals(): void {
    this.#releaseSignals();
  }

  /**
   * Sends a write. If a signal ends the command meanwhile, it prints what `interrupted` returns: what may have been applied.
   */
  protected async whileSent<T>(
    send: () => Promise<T>,
    interrupted: () => string | undefined = () => INTERRUPTED,
  ): Promise<T> {
    const before = this.#onSignal;
    this.#onSignal = (signal) => {
      const text = interrupted();
      if (text !== undefined) this.note(text);
      process.exit(signalExitCode(signal));
    };
    try {
      return await send();
    } finally {
      this.#onSignal = before;
    }
  }

  /** Prints text, unless the user asked for JSON. */
  protected print(text: string): void {
    if (!this.jsonEnabled()) this.#put(`${text}\n`);
  }

  protected printResult(document: unknown, text: () => string): void {
    if (this.jsonEnabled()) this.printJson(document);
    else this.print(text());
  }

  protected printJson(value: unknown): void {
    this.#put(formatJsonLine(value));
  }

  /** Writes to standard output. Waits while its reader is slower, so that a long stream takes little memory. */
  protected async write(chunk: string | Uint8Array): Promise<void> {
    // If the reader closes it instead, `#outputBroken` handles that.
    if (!this.#put(chunk)) await once(process.stdout, 'drain').catch(() => {});
  }

  #put(chunk: string | Uint8Array): boolean {
    return this.#isOutputClosed || process.stdout.write(chunk);
  }

  /** `printJson` for a stream of documents. */
  protected async writeJson(value: unknown): Promise<void> {
    await this.write(formatJsonLine(value));
  }

  /** Prints a message on standard error, with commands that can be pasted. */
  protected note(text: string): void {
    process.stderr.write(`${this.pasteable(text)}\n`);
  }

  protected noteIf(text: string | undefined): void {
    if (text !== undefined) this.note(text);
  }

  /** The text with commands that can be pasted: they start like this one, and find the same cluster. */
  protected pasteable(text: string): string {
    return withProgramName(repeatClusterFlags(text, this.#clusterFlags));
  }

  async #withDirectory(error: unknown): Promise<unknown> {
    if (!(error instanceof OtherClusterError) || this.#hasNoDirectory) return error;
    const { withDirectory } = await import('./cluster/other-cluster.ts');
    return withDirectory(error, this.#clusterFlags.dir);
  }

  #withClusterFlags(failure: Failure): Failure {
    const suggestions = failure.suggestions
      .filter((line) => !this.#hasNoDirectory || !/\braft cluster (?!up\b)/.test(line))
      .map((line) => repeatClusterFlags(line, this.#clusterFlags));
    return { ...failure, suggestions };
  }
}
