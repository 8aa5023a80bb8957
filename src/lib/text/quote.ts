import { tryParseJson } from '../json.ts';

/** Quotes `text`, if needed, as one argument of a shell command that the user can paste. */
export function quoteShellArg(text: string): string {
  return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Returns a placeholder for an unknown value in a suggested command. The shell refuses the command until it is set. */
export function requireVariable(name: string, meaning: string): string {
  return `"\${${name}:?set it to ${meaning}}"`;
}

/** Returns `value` quoted for a shell or, if it is missing or empty, a variable that the user must set. */
export function quoteOrRequire(value: string | undefined, name: string, meaning: string): string {
  return value ? quoteShellArg(value) : requireVariable(name, meaning);
}

/** Returns ` --tls FILE` for a suggested command, or an empty string if there is no certificate. */
export function formatTlsFlag(files: readonly string[] | undefined): string {
  return files === undefined ? '' : ` --tls ${quoteShellArg(files.join(','))}`;
}

/** Formats a value on one line: a JSON object or array as it is, any other text in quotes. */
export function quoteValue(text: string): string {
  if (!/^\s*[[{]/.test(text) || tryParseJson(text) === undefined) return JSON.stringify(text);
  // Joining the lines is safe, because a JSON string cannot contain a raw line break.
  return text.trim().replace(/\r?\n\s*/g, ' ');
}
