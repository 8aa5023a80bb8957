import { styleText } from 'node:util';
import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

const COLOURS = ['cyan', 'yellow', 'green', 'magenta', 'blue'] as const;

/** Prefixes a line of a node's output with the node's name. On a terminal, names are coloured and times are local. */
export function formatOutputLine(node: string, text: string, nameWidth = node.length): string {
  const { stdout } = process;
  const name = node.padEnd(nameWidth);
  if (!stdout.isTTY) return `${name} | ${text}`;
  const number = Number(/\d+$/.exec(node)?.[0] ?? 0);
  const colour = COLOURS[number % COLOURS.length] ?? 'cyan';
  const shown = stdout.hasColors() ? styleText(colour, name, { validateStream: false }) : name;
  return `${shown} | ${escapeControlCharacters(withLocalTime(text))}`;
}

/** Converts the UTC timestamp at the start of a node's output line to local time. */
export function withLocalTime(text: string): string {
  return text.replace(/^(\S{19})(\.\d{3})Z(?= )/, (time, _, fraction: string) => {
    const timeMs = Date.parse(time);
    return Number.isNaN(timeMs) ? time : `${formatLocalTime(timeMs)}${fraction}`;
  });
}
