import { constants } from 'node:os';

export type TerminationSignal = 'SIGINT' | 'SIGTERM' | 'SIGHUP';

const TERMINATION_SIGNALS: readonly TerminationSignal[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** Returns a function that removes the handler. */
export function onTerminationSignal(handler: (signal: TerminationSignal) => void): () => void {
  for (const signal of TERMINATION_SIGNALS) process.on(signal, handler);
  return () => {
    for (const signal of TERMINATION_SIGNALS) process.off(signal, handler);
  };
}

/** Returns the exit code that shells use for a signal: 130 for SIGINT, 143 for SIGTERM, 129 for SIGHUP. */
export function getSignalExitCode(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
