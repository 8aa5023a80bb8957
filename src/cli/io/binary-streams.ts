import { createUsageError } from '../../lib/errors.ts';

/** Throws `usage` if standard output is a terminal. `suggestedCommand` should write to a file instead. */
export function requireRedirectedOutput(dataLabel: string, suggestedCommand: string): void {
  if (process.stdout.isTTY)
    throw createUsageError(`${dataLabel} is binary and cannot be written to a terminal.`, [suggestedCommand]);
}

export function requireRedirectedInput(dataLabel: string): void {
  if (!process.stdin.isTTY) return;
  throw createUsageError(`${dataLabel} cannot be read from a terminal.`, [
    'Add < FILE, or give the path of the file instead of -',
  ]);
}
