// Shortly after midnight, `--since 20:00` means tonight, although the user is thinking of last night.

import { existsSync } from 'node:fs';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { isTimeOfDay, parseTime } from './time-flag.ts';

/** A command as the user typed it. */
export interface TypedCommand {
  readonly id: string | undefined;
  readonly argv: readonly string[];
}

/** Explains a `--since`, `--at` or `PATH@TIME` in the future. For a bare time, suggests the command for yesterday. */
export function explainFutureTime({ id = '', argv }: TypedCommand, nowMs = Date.now()) {
  const times = argv.map((_, position) => findTime(argv, position, nowMs));
  const firstMs = Math.min(...times.flatMap((time) => (time && !time.isUntil && time.ms > nowMs ? time.ms : [])));
  if (firstMs === Number.POSITIVE_INFINITY) return undefined;
  // An earlier time stays: `--since 23:00 --until 01:00` spans midnight.
  const moved = times.map((time) => (time && time.ms >= firstMs && isTimeOfDay(time.text) ? time : undefined));
  const words = moved.map((time, i) => (time ? `${time.prefix}yesterday ${time.text.trim()}` : (argv[i] ?? '')));
  const command = ['raft', ...id.split(':'), ...words.map(quoteShellArg)].join(' ');
  return {
    message: `${formatZonedTime(firstMs)} is in the future.`,
    suggestions: moved.some((time) => time?.ms === firstMs) ? [`If you meant yesterday: ${command}`] : [],
  };
}

function findTime(argv: readonly string[], position: number, nowMs: number) {
  const word = argv[position] ?? '';
  const mayBeState = argv.includes('--keys') && !existsSync(word);
  const [prefix = ''] = (mayBeState ? /^.+@/ : /^--\w+=/).exec(word) ?? [];
  const [name, text] = [prefix || `${argv[position - 1]}=`, word.slice(prefix.length)];
  const takesIndex = name === '--at=' || name.endsWith('@');
  if (takesIndex ? /^\d+$/.test(text) : name !== '--since=' && name !== '--until=') return undefined;
  try {
    return { prefix, text, ms: parseTime(text, { nowMs }).getTime(), isUntil: name === '--until=' };
  } catch {
    // The command's parser reports an invalid time.
    return undefined;
  }
}
