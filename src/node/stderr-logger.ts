import type { Logger } from '../lib/logger.ts';
import { escapeMultilineText } from '../lib/text/terminal-escape.ts';

export const STDERR_LOGGER: Logger = {
  info: () => {},
  warn: (message) => process.emitWarning(escapeMultilineText(message), 'RaftWarning'),
};
