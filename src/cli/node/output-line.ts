import { styleText } from 'node:util';
import { formatLocalTime } from '../../lib/sys/time-text.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

const COLOURS = ['cyan', 'yellow', 'green', 'magenta', 'blue'] as const;

/** A line of a node's output, after the name of the node. On a terminal, each name has its colour, and times are local. */
export function outputLine(node: string, text: string, nameWidth = node.length): string {
  const { stdout } = process;
  const name = node.padEnd(nameWidth);
  if (!stdout.isTTY) return `${name} | ${text}`;
  const number = Number(/\d+$/.exec(node)?.[0] ?? 0);
  const colour = COLOURS[number % COLOURS.length] ?? 'cyan';
  const shown = stdout.hasColors() ? styleText(colour, name, { validateStream: false }) : name;
  return `${shown} | ${escapeControlCharacters(withLocalTime(text))}`;
}

/** Nodes print their times in UTC. */
export function withLocalTime(text: string): string {
  return text.replace(/^(\S{19})(\.\d{3})Z(?= )/, (time, _, fraction: string) => {
    const timeMs = Date.parse(time);
    return Number.isNaN(timeMs) ? time : `${formatLocalTime(timeMs)}${fraction}`;
  });
}
