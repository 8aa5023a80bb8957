// Node changes some of what a process inherits before any script runs, so the command cannot simply inherit it too.

import { isUtf8 } from 'node:buffer';
import { createUsageError } from '../../lib/errors.ts';
import { readRawStrings } from '../../lib/sys/platform/processes.ts';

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
    'Remove it, or set it in a script that raft runs.',
  ]);
}
