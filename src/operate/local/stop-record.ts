// Records in a node's output which command stopped or killed it. The node itself sees only a signal, or nothing.

import { appendFileSync } from 'node:fs';
import { createLineLogger } from '../../lib/sys/line-logger.ts';
import { parseStopReason } from '../../lib/text/legacy-messages.ts';
import type { ClusterNode } from './cluster-format.ts';
import { READD_ADVICE } from './names.ts';
import { readLastError, readLastLines, readRecentLines } from './output.ts';

type NodeOutput = Pick<ClusterNode, 'name' | 'outputPath'>;

/** `parseStopReason` recognizes a clean shutdown by a last line that ends with `has stopped`. */
const ENDINGS = { stopped: 'has stopped', killed: 'was killed by SIGKILL' } as const;
const RECORD_PATTERN = new RegExp(`^\\S+ info (raft [a-z ]+): \\S+ (${ENDINGS.stopped}|${ENDINGS.killed})$`);
/** `raft top` shows the time as a local date and time, with a space between them. */
const REMOVAL_PATTERN = new RegExp(`^\\S+(?: [\\d:.]+)? info ${READD_ADVICE} `);

/** Call this once the process has exited, so that the record is the last line until the node starts again. */
export async function recordStop(node: NodeOutput, outcome: keyof typeof ENDINGS, command: string): Promise<void> {
  // An error during the shutdown matters more than who asked for it.
  if ((await readLastError(node)) !== undefined) return;
  if (await hasExitedAfterRemoval(node)) return;
  const lines = await readRecentLines(node.outputPath).catch(() => []);
  // A node that did not finish its shutdown was killed, and that is for the killing command to record.
  if (outcome === 'stopped' && parseStopReason(lines) === undefined) return;
  const logger = createLineLogger('text', (line) => appendFileSync(node.outputPath, line));
  try {
    logger.info(`${command}: ${node.name} ${ENDINGS[outcome]}`);
  } catch {
    // The node is down as requested, so a full disk must not fail the command.
  }
}

/** Returns a phrase such as `was killed with raft cluster kill`, or undefined if no command stopped the last run. */
export async function readStopCause({ outputPath }: NodeOutput): Promise<string | undefined> {
  const lines = await readRecentLines(outputPath).catch(() => []);
  const [, command, ending] = RECORD_PATTERN.exec(lines.at(-1) ?? '') ?? [];
  return command && `was ${ending === ENDINGS.killed ? 'killed' : 'stopped'} with ${command}`;
}

/** Whether a stopped node exited by itself, because it was removed from the cluster. */
export async function hasExitedAfterRemoval({ outputPath }: NodeOutput): Promise<boolean> {
  return endsWithRemoval(await readRecentLines(outputPath).catch(() => []));
}

export function endsWithRemoval(output: readonly string[]): boolean {
  return REMOVAL_PATTERN.test(output.at(-2) ?? '');
}

/** Returns the times at which a node exited because a command stopped, killed or removed it, in epoch milliseconds. */
export async function readRequestedStopTimes({ outputPath }: NodeOutput): Promise<readonly number[]> {
  const lines = await readLastLines(outputPath, Number.POSITIVE_INFINITY).catch(() => []);
  return lines
    .filter((line) => RECORD_PATTERN.test(line) || REMOVAL_PATTERN.test(line))
    .map((line) => Date.parse(line.slice(0, line.indexOf(' '))));
}
