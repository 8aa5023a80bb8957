// Resolves the arguments of `raft log diff --keys`: PATH, PATH@INDEX, PATH@TIME or PATH@rev:N.

import { existsSync } from 'node:fs';
import type { KeySource } from '../../inspect/model/history.ts';
import {
  type FindLog,
  type MarkUnconfirmed,
  type Moment,
  type Note,
  openKeySources,
  openSide,
} from '../../inspect/tools/report/key-comparison.ts';
import { createUsageError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { parseTime } from '../flags/time-flag.ts';
import { isDirectory } from './compared-logs.ts';
import { getReadablePath } from './find-log.ts';

export interface ComparedStates {
  readonly names: readonly string[];
  readonly sources: readonly [KeySource, KeySource];
}

/** An existing path wins, so that a file may have an `@` in its name. */
function parseMoment(argument: string): Moment {
  const [, name, text] = (existsSync(argument) ? null : /^(.+)@([^@/]+)$/.exec(argument)) ?? [];
  if (name === undefined || text === undefined) return { name: argument };
  if (/^rev:\d+$/.test(text)) return { name, revision: Number(text.slice('rev:'.length)) };
  const what = 'an index, a time or rev:REVISION after the @';
  return { name, at: /^\d+$/.test(text) ? BigInt(text) : parseTime(text, { what, isEnd: true }) };
}

export async function openComparedStates(
  args: readonly string[],
  findLog: FindLog,
  note: Note,
  mark: MarkUnconfirmed,
): Promise<ComparedStates> {
  const [first, second] = args;
  if (first === undefined || second === undefined || args.length > 2)
    throw createUsageError(`--keys compares 2 states, not ${args.length}.`, [
      suggest('log diff', [{ keys: true }, 'BACKUP', 'DIRECTORY']),
    ]);
  const open = async (moment: Moment) => await openSide(moment, await getReadablePath(moment.name), findLog);
  const [a, b] = [await open(parseMoment(first)), await open(parseMoment(second))];
  return { names: [a.name, b.name], sources: await openKeySources(a, b, note, mark) };
}

/** Counts the different directories that the arguments name. */
export function countDirectories(args: readonly string[]): number {
  return new Set(args.map((arg) => parseMoment(arg).name).filter(isDirectory)).size;
}
