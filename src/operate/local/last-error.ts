import { hasRepairSuggestion } from '../../lib/text/legacy-messages.ts';
import type { ClusterNode } from './cluster-format.ts';
import { readLastLines } from './output.ts';

/** How many lines to search for the last error: enough for the message and the suggestions after it. */
const ERROR_LINES_MAX = 8;

export interface LastError {
  /** The first sentence of the error message, without the full stop. */
  readonly reason: string;
  /** The suggestions that the node printed with the error, one line each. */
  readonly suggestions: readonly string[];
  /** Whether the error is about damaged or missing data. */
  readonly isDamaged: boolean;
}

/**
 * Reads the error that a stopped node exited with from its output. Returns undefined if the node was killed or
 * stopped normally.
 */
export async function readLastError({ output }: Pick<ClusterNode, 'output'>): Promise<LastError | undefined> {
  const lines = await readLastLines(output, ERROR_LINES_MAX).catch(() => []);
  const at = lines.findLastIndex((line) => line.startsWith('Error: '));
  const after = lines.slice(at + 1);
  // Suggestions are indented. Any other line after the error comes from a later run.
  if (at === -1 || !after.every((line) => line.startsWith('  '))) return undefined;
  const [reason = ''] = (lines[at] ?? '').slice('Error: '.length).split(/\.(?: |$)/);
  const suggestions = after.map((line) => line.trim());
  return { reason, suggestions, isDamaged: hasRepairSuggestion(suggestions) };
}
