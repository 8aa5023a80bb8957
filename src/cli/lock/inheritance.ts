// Node changes some of what a process inherits before any script runs, so the command cannot simply inherit it too.

import { isUtf8 } from 'node:buffer';
import { isatty } from 'node:tty';
import { createUsageError } from '../../lib/errors.ts';
import { isIgnoringSignal, readRawStrings } from '../../lib/sys/platform/processes.ts';

/**
 * Whether this process was started with SIGHUP ignored. Node resets ignored signals, so only traces remain: bash puts
 * the program that it starts in `$_`, and a script under `nohup` still ignores the signal itself.
 */
export const IS_UNDER_NOHUP =
  ![0, 1, 2].some(isatty) && (/(^|\/)nohup$/.test(process.env._ ?? '') || isIgnoringSignal(process.ppid, 'SIGHUP'));

/** Throws `usage` for an argument or variable that is not UTF-8. Node would pass it on with other bytes. */
export function rejectAlteredBytes(): void {
  const findInvalid = (kind: 'arguments' | 'environment') =>
    readRawStrings(process.pid, kind)
      .find((bytes) => !isUtf8(bytes))
      ?.toString();
  const [argument, variable] = [findInvalid('arguments'), findInvalid('environment')?.split('=')[0]];
  if (argument === undefined && variable === undefined) return;
  const subject = `${argument === undefined ? 'variable' : 'argument'} ${JSON.stringify(argument ?? variable)}`;
  throw createUsageError(`The ${subject} is not UTF-8, so it cannot be passed on unchanged. Nothing was run.`, [
    'Remove it, or set it in a script that raft lock runs.',
  ]);
}
