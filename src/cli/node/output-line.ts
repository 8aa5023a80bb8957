import { styleText } from 'node:util';
import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { getSurface } from '../io/output.ts';

const COLOURS = ['cyan', 'yellow', 'green', 'magenta', 'blue'] as const;

/** Prefixes a line of a node's output with the node's name. On a terminal, names are coloured and times are local. */
export function formatOutputLine(nodeName: string, text: string, nameWidth = nodeName.length): string {
  const { stdout } = process;
  const paddedName = escapeControlCharacters(nodeName).padEnd(nameWidth);
  if (!stdout.isTTY) return `${paddedName} | ${text}`;
  const nodeNumber = Number(/\d+$/.exec(nodeName)?.[0] ?? 0);
  const colour = COLOURS[nodeNumber % COLOURS.length] ?? 'cyan';
  const styledName = getSurface(stdout).hasColors
    ? styleText(colour, paddedName, { validateStream: false })
    : paddedName;
  return `${styledName} | ${escapeControlCharacters(withLocalTime(text))}`;
}

/** Converts the UTC timestamp at the start of a node's output line to local time. */
export function withLocalTime(text: string): string {
  return text.replace(/^(\S{19})(\.\d{3})Z(?= )/, (time, _, fraction: string) => {
    const timeMs = Date.parse(time);
    return Number.isNaN(timeMs) ? time : `${formatLocalTime(timeMs)}${fraction}`;
  });
}
