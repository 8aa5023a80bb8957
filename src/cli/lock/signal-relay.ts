import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import { isIgnoringSignal } from '../../lib/sys/platform/process-files.ts';
import { IS_UNDER_NOHUP } from '../io/signals.ts';
import type { Job } from './job.ts';
import { isInForeground, isInOwnGroup, sendSignal } from './processes.ts';

const RELAYED_SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/** systemd and `timeout` signal the processes of a job one by one. Signals this close together count as one. */
const SAME_SIGNAL_MS = 100;

/** Prints the name of each signal that it gets, and echoes empty lines. A signal makes `read` fail. */
const WITNESS_SCRIPT = `for name in ${RELAYED_SIGNALS.join(' ')}; do trap "echo $name; trapped=1" "\${name#SIG}"; done
while trapped=; do if read -r _; then echo; elif [ -z "$trapped" ]; then exit; fi; done`;

/** Calls `handler` for each signal that the command should get. Returns a function that removes the handler. */
export function onRelayedSignal(handler: (signal: NodeJS.Signals) => void): () => void {
  const signals = RELAYED_SIGNALS.filter((signal) => signal !== 'SIGHUP' || !IS_UNDER_NOHUP);
  for (const signal of signals) process.on(signal, handler);
  return () => {
    for (const signal of signals) process.off(signal, handler);
  };
}

/**
 * Passes signals on to a running command, unless it got them too: many programs skip their cleanup on a second signal.
 * Node does not tell to whom a signal was sent, so an idle shell in the same process group serves as a witness.
 */
export class SignalRelay {
  readonly #job: Job;
  readonly #commandPid: number;
  readonly #witness = spawn('/bin/sh', ['-c', WITNESS_SCRIPT], { stdio: ['pipe', 'pipe', 'ignore'], env: {} });
  readonly #witnessedAtMs = new Map<string | null, number>();
  readonly #witnessClosed: Promise<unknown>;
  readonly #removeHandler = onRelayedSignal((signal) => this.#receive(signal));
  #relaying: Promise<void> = Promise.resolve();
  #lastStop: { readonly signal: NodeJS.Signals; readonly wasForGroup: boolean } | undefined;
  #wasTerminated = false;
  #isStoppingRemainder = false;
  #onEcho = (): void => {};

  constructor(job: Job, commandPid: number) {
    this.#job = job;
    this.#commandPid = commandPid;
    const record = (signal: string | null) => this.#witnessedAtMs.set(signal, performance.now());
    createInterface({ input: this.#witness.stdout }).on('line', (line) => (line ? record(line) : this.#onEcho()));
    // A signal kills the witness if it arrives before the traps are set.
    this.#witnessClosed = new Promise((resolve) => this.#witness.on('close', (_, signal) => resolve(record(signal))));
    for (const emitter of [this.#witness, this.#witness.stdin]) emitter.on('error', () => {});
  }

  /** Whether the command exited on request. Only SIGTERM always is one: other signals may mean reload or cancel. */
  async wasStopped(exitStatus: number | NodeJS.Signals): Promise<boolean> {
    // Node may report the command's exit before the signal that caused it.
    await setImmediate();
    await this.#relaying;
    return this.#wasTerminated || (this.#lastStop !== undefined && exitStatus !== 0);
  }

  /** Sends SIGTERM to the processes that the command has left behind, unless they were already asked to stop. */
  stopRemainingProcesses(): void {
    this.#isStoppingRemainder = true;
    const stop = this.#lastStop;
    for (const pid of this.#job.scanPids())
      if (!stop?.wasForGroup || !isInOwnGroup(pid) || isIgnoringSignal(pid, stop.signal)) sendSignal(pid, 'SIGTERM');
  }

  close(): void {
    this.#removeHandler();
    this.#witness.kill('SIGKILL');
  }

  #receive(signal: NodeJS.Signals): void {
    // On a busy host, the scan below can take longer than `SAME_SIGNAL_MS`.
    const receivedAtMs = performance.now();
    // Scan for descendants first: some cannot be found once the signal has killed their parents.
    const pids = this.#job.scanPids();
    const isFromKeyboard = (signal === 'SIGINT' || signal === 'SIGQUIT') && isInForeground();
    const witnessDelay = sleep(SAME_SIGNAL_MS);
    const targets = this.#isStoppingRemainder ? pids : pids.filter((pid) => pid === this.#commandPid);
    this.#relaying = this.#relaying.then(async () => {
      await witnessDelay;
      const wasForGroup = isFromKeyboard || (await this.#wasWitnessed(signal, receivedAtMs - SAME_SIGNAL_MS));
      this.#wasTerminated ||= signal === 'SIGTERM';
      if (!signal.startsWith('SIGUSR')) this.#lastStop = { signal, wasForGroup };
      this.#job.scanPids();
      for (const pid of targets) if (!wasForGroup || !isInOwnGroup(pid)) sendSignal(pid, signal);
    });
  }

  async #wasWitnessed(signal: NodeJS.Signals, sinceMs: number): Promise<boolean> {
    // The witness reports pending signals before it echoes a line, however busy the host is.
    const echoed = new Promise<void>((resolve) => (this.#onEcho = resolve));
    this.#witness.stdin.write('\n');
    await Promise.race([echoed, this.#witnessClosed]);
    return (this.#witnessedAtMs.get(signal) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }
}
