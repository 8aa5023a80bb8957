import { hasRepairSuggestion } from '../../lib/text/legacy-messages.ts';
import type { ClusterNode } from './cluster-format.ts';
import { lastLines } from './output.ts';

/** An error is followed by suggestions. */
const LINES_READ = 8;

export interface LastError {
  /** Its first sentence, without the full stop. */
  readonly reason: string;
  /** What the node itself has suggested, one line each. */
  readonly suggestions: readonly string[];
  /** Whether the error is about damaged or missing data. */
  readonly isDamaged: boolean;
}

/** The error with which a node that has stopped ended; undefined if it was killed or stopped by somebody. */
export async function lastErrorOf({ output }: Pick<ClusterNode, 'output'>): Promise<LastError | undefined> {
  const lines = await lastLines(output, LINES_READ).catch(() => []);
  const at = lines.findLastIndex((line) => line.startsWith('Error: '));
  const after = lines.slice(at + 1);
  // Suggestions are indented. Any other line is of a later run.
  if (at === -1 || !after.every((line) => line.startsWith('  '))) return undefined;
  const [reason = ''] = (lines[at] ?? '').slice('Error: '.length).split(/\.(?: |$)/);
  const suggestions = after.map((line) => line.trim());
  return { reason, suggestions, isDamaged: hasRepairSuggestion(suggestions) };
}
