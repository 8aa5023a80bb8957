import { encodeUtf8 } from '../bytes.ts';
import { tryParseJson } from '../json.ts';
import { CONTROL_CHARACTERS } from './terminal-escape.ts';

/** Quotes `text`, if needed, as one argument of a shell command that the user can paste. */
export function quoteShellArg(text: string): string {
  // zsh replaces `=word` with the path of that program. A final period would look like the end of a sentence.
  if (/^(?!=)[\w./:@%+=,…-]+(?<!\w\.)$/.test(text)) return text;
  return `'${text.replaceAll("'", "'\\''").replaceAll(CONTROL_CHARACTERS, (each) => `'${quoteAsOctal(each)}'`)}'`;
}

/** Spells out a character as `ls` does, such as `$'\033'`. Unlike `\u`, bytes mean the same in every locale. */
function quoteAsOctal(character: string): string {
  const escapes = Array.from(encodeUtf8(character), (byte) => `\\${byte.toString(8).padStart(3, '0')}`);
  return `$'${escapes.join('')}'`;
}

/** Returns a placeholder for an unknown value in a suggested command. The shell refuses the command until it is set. */
export function requireVariable(name: string, meaning: string): string {
  return `"\${${name}:?set it to ${meaning}}"`;
}

/** Returns `value` quoted for a shell or, if it is missing or empty, a variable that the user must set. */
export function quoteOrRequire(value: string | undefined, name: string, meaning: string): string {
  return value ? quoteShellArg(value) : requireVariable(name, meaning);
}

/** Formats a value on one line: a JSON object or array as it is, any other text in quotes. */
export function quoteValue(text: string): string {
  if (!/^\s*[[{]/.test(text) || tryParseJson(text) === undefined) return JSON.stringify(text);
  // Joining the lines is safe, because a JSON string cannot contain a raw line break.
  return text.trim().replace(/\r?\n\s*/g, ' ');
}
