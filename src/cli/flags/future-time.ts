// Shortly after midnight, `--since 20:00` means tonight, although the user is thinking of last night.

import { existsSync } from 'node:fs';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { isTimeOfDay, parseTime } from './time-flag.ts';
import { hasFlag, type Token } from './words.ts';

/** A command as the user typed it. */
export interface TypedCommand {
  readonly id: string | undefined;
  readonly tokens: readonly Token[];
}

/** Explains a `--since`, `--at` or `PATH@TIME` in the future. For a bare time, suggests the command for yesterday. */
export function explainFutureTime({ id = '', tokens }: TypedCommand, nowMs = Date.now()) {
  const hasStates = hasFlag(tokens, '--keys');
  const times = tokens.flatMap((token) => findTime(token, hasStates, nowMs) ?? []);
  const future = times.filter(({ token, ms }) => token.flag !== '--until' && ms > nowMs);
  if (future.length === 0) return undefined;
  const firstMs = Math.min(...future.map(({ ms }) => ms));
  // An earlier time stays: `--since 23:00 --until 01:00` spans midnight.
  const moved = times.filter(({ text, ms }) => ms >= firstMs && isTimeOfDay(text));
  const words = tokens.flatMap((token) => {
    const time = moved.find((each) => each.token === token);
    return time === undefined ? token.words : moveToYesterday(token.words, time.text);
  });
  const command = ['raft', ...id.split(':'), ...words.map(quoteShellArg)].join(' ');
  return {
    message: `${formatZonedTime(firstMs)} is in the future.`,
    suggestions: moved.some(({ ms }) => ms === firstMs) ? [`If you meant yesterday: ${command}`] : [],
  };
}

function findTime(token: Token, hasStates: boolean, nowMs: number) {
  const text = findTimeText(token, hasStates);
  try {
    return text === undefined ? undefined : { token, text, ms: parseTime(text, { nowMs }).getTime() };
  } catch {
    // The command's parser reports an invalid time.
    return undefined;
  }
}

function findTimeText({ flag, value = '' }: Token, hasStates: boolean): string | undefined {
  if (flag === '--since' || flag === '--until') return value;
  const isState = hasStates && flag === undefined && !existsSync(value);
  const point = flag === '--at' ? value : isState ? /^.+@(.*)/.exec(value)?.[1] : undefined;
  // A number is an index.
  return /^\d+$/.test(point ?? '') ? undefined : point;
}

/** `time` is the end of the last word. */
function moveToYesterday(words: readonly string[], time: string): readonly string[] {
  return words.with(-1, `${words.at(-1)?.slice(0, -time.length)}yesterday ${time.trim()}`);
}
