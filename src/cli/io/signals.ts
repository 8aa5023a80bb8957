import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { isIgnoringSignal } from '../../lib/sys/platform/process-files.ts';

export type TerminationSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';

const TERMINATION_SIGNALS: readonly TerminationSignal[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/**
 * Whether this process was started with SIGHUP ignored. Node resets ignored signals, so only traces remain: bash puts
 * the program that it starts in `$_`, and a script under `nohup` still ignores the signal itself.
 */
export const IS_UNDER_NOHUP =
  ![0, 1, 2].some(isatty) && (/(^|\/)nohup$/.test(process.env._ ?? '') || isIgnoringSignal(process.ppid, 'SIGHUP'));

/** Returns a function that removes the handler. Under `nohup`, SIGHUP is ignored. */
export function onTerminationSignal(handler: (signal: TerminationSignal) => void): () => void {
  const listener = (signal: TerminationSignal) => {
    if (signal !== 'SIGHUP' || !IS_UNDER_NOHUP) handler(signal);
  };
  for (const signal of TERMINATION_SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of TERMINATION_SIGNALS) process.off(signal, listener);
  };
}

/** Returns the exit code that shells use for a signal: 130 for SIGINT, 143 for SIGTERM, 129 for SIGHUP. */
export function getSignalExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
