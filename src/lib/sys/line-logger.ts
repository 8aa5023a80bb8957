import type { Logger } from '../logger.ts';
import { formatJsonLine } from '../text/json-line.ts';
import { escapeControlCharacters } from '../text/terminal-escape.ts';

/** Creates a logger that passes each message to `write` as one line of text or JSON, with a UTC timestamp. */
export function createLineLogger(format: 'text' | 'json', write: (line: string) => void): Logger {
  const log = (level: 'info' | 'warn', message: string): void => {
    const time = new Date().toISOString();
    const text = `${time} ${level.padEnd(4)} ${escapeControlCharacters(message.replaceAll('\n', ' '))}\n`;
    write(format === 'json' ? formatJsonLine({ time, level, message }) : text);
  };
  return { info: (message) => log('info', message), warn: (message) => log('warn', message) };
}
