// The syntax of `--grep` and of the viewer's searches, and a search that can be interrupted.

import { once } from 'node:events';
import { type Context, createContext, runInContext } from 'node:vm';

const IGNORE_CASE_PREFIX = /^(\(\?i\))+/;

/** Unicode mode refuses a backslash before anything but a letter, a digit or one of its own special characters. */
const PLAIN_PUNCTUATION = /[^\p{L}\p{N}^$\\.*+?()[\]{}|/]/u;

/** Like `RegExp` in Unicode mode, but accepts a leading `(?i)` and any escaped punctuation. Throws `SyntaxError`. */
export function compileSearchPattern(pattern: string): RegExp {
  const source = pattern
    .replace(IGNORE_CASE_PREFIX, '')
    .replace(/\\(.)/gsu, (escaped, character: string) =>
      PLAIN_PUNCTUATION.test(character) ? `\\u{${character.codePointAt(0)?.toString(16)}}` : escaped,
    );
  return new RegExp(source, IGNORE_CASE_PREFIX.test(pattern) ? 'iu' : 'u');
}

export function applyIgnoreCase(pattern: string, ignoresCase = false): string {
  return ignoresCase && pattern !== '' ? `(?i)${pattern}` : pattern;
}

/** How long a search may block the main thread, and with it the handlers of signals and keys. */
const BLOCKING_MS_MAX = 250;

const WORKER_SOURCE = `
  const { parentPort, workerData: { pattern, items } } = require('node:worker_threads');
  parentPort.postMessage(items.map((texts) => texts.some((text) => pattern.test(text))));`;

export interface SearchOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called before the search moves to a worker. */
  readonly onSlow?: () => Promise<void> | undefined;
}

let searchContext: Context | undefined;

/**
 * Returns for each item whether one of its texts matches. A pattern can backtrack for years, so a slow search starts
 * over in a worker thread. Once `signal` is aborted, nothing matches.
 */
export async function searchItems(
  pattern: RegExp,
  items: readonly (readonly string[])[],
  { signal, onSlow }: SearchOptions = {},
): Promise<readonly boolean[]> {
  searchContext ??= createContext();
  searchContext.search = () => items.map((texts) => texts.some((text) => pattern.test(text)));
  try {
    return runInContext('search()', searchContext, { timeout: BLOCKING_MS_MAX });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
  }
  await onSlow?.();
  const { Worker } = await import('node:worker_threads');
  const worker = new Worker(WORKER_SOURCE, { eval: true, execArgv: [], workerData: { pattern, items } });
  try {
    return (await once(worker, 'message', { signal }))[0];
  } catch (error) {
    if (signal?.aborted) return items.map(() => false);
    throw error;
  } finally {
    await worker.terminate();
  }
}
