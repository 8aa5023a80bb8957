import { escapeControlCharacters, escapeMultilineText } from '../../lib/text/terminal-escape.ts';

/**
 * Whether a command can take the full screen. Ink draws nothing if the environment looks like continuous integration.
 */
export function hasFullScreen(): boolean {
  const { CI, CONTINUOUS_INTEGRATION, TERM } = process.env;
  const isPeople = CI === undefined && CONTINUOUS_INTEGRATION === undefined && TERM !== 'dumb';
  return isPeople && process.stdin.isTTY && process.stdout.isTTY;
}

type Stream = Pick<NodeJS.WriteStream, 'isTTY'>;

/**
 * A key, value or name as part of a line. For a terminal, control characters are replaced; a pipe gets it unchanged.
 */
export function lineFor(text: string, stream: Stream = process.stdout): string {
  return stream.isTTY ? escapeControlCharacters(text) : text;
}

/** Like `lineFor`, but keeps line breaks. */
export function linesFor(text: string, stream: Stream = process.stdout): string {
  return stream.isTTY ? escapeMultilineText(text) : text;
}
