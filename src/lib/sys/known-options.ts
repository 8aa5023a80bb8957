import { describeUnknownKey } from '../text/misspelled-keys.ts';

export const CALL_OPTIONS = ['signal', 'timeoutMs'];
export const READ_OPTIONS = [...CALL_OPTIONS, 'consistency'];

/** Bounds memory and output if a program passes its data as options. */
const WARNINGS_MAX = 1_000;
const warnedOptions = new Set<string>();

/**
 * Warns once of each option that the function `owner` does not know. Returns the known options, so that passing them
 * on causes no second warning.
 */
export function checkOptions<Options>(
  owner: string,
  options: Options,
  known: readonly string[] = CALL_OPTIONS,
): Options {
  if (typeof options !== 'object' || options === null) return options;
  const unknown = listUnknownOptions(options, known);
  if (unknown.length === 0) return options;
  for (const key of unknown) {
    if (warnedOptions.has(`${owner} ${key}`) || warnedOptions.size >= WARNINGS_MAX) continue;
    warnedOptions.add(`${owner} ${key}`);
    process.emitWarning(describeUnknownKey(key, options, known, owner), 'RaftWarning');
  }
  return Object.fromEntries(Object.entries(options).filter(([key]) => known.includes(key))) as Options;
}

export function listUnknownOptions(options: object, known: readonly string[]): string[] {
  return Object.keys(options).filter((key) => !known.includes(key) && Reflect.get(options, key) !== undefined);
}
