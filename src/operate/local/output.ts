// Reads, tails and rotates the output files of local nodes.

import { copyFileSync, fstatSync, truncateSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { sleep } from '../../lib/sys/sleep.ts';
import { joinPrintedLines } from '../../lib/text/suggestion.ts';
import type { ClusterNode } from './cluster-format.ts';

/** Size limit of a node's output file. One rotated file of the same size is kept beside it. */
const OUTPUT_BYTES_MAX = 4 * 1024 * 1024;

const NEWLINE = 0x0a;
const TAIL_POLL_MS = 100;

export function getRotatedOutputPath(path: string): string {
  return `${path}.old`;
}

/** Rotates by copy and truncate, not by rename, because this process and the file's readers have it open. */
export function rotateOutputIfFull(path: string, descriptor: number, bytesMax: number = OUTPUT_BYTES_MAX): void {
  if (fstatSync(descriptor).size < bytesMax) return;
  copyFileSync(path, getRotatedOutputPath(path));
  truncateSync(path, 0);
}

/** Returns the last `count` lines of a file after byte `startOffset`, or none if the file is missing. */
export async function readLastLines(path: string, count: number, startOffset = 0): Promise<readonly string[]> {
  return takeLastLines((await readToEnd(path, startOffset)).bytes, count);
}

const RECENT_OUTPUT_BYTES = 64 * 1024;

/** Returns the complete lines in the last 64 KiB of a file, or none if the file is missing. */
export async function readRecentLines(path: string): Promise<readonly string[]> {
  const { size } = await stat(path).catch(() => ({ size: 0 }));
  const startOffset = Math.max(0, size - RECENT_OUTPUT_BYTES);
  // Drop the first line if reading may have started in the middle of it.
  return (await readLastLines(path, Number.POSITIVE_INFINITY, startOffset)).slice(startOffset === 0 ? 0 : 1);
}

function takeLastLines(bytes: Buffer, count: number): readonly string[] {
  const lines = bytes.toString().split('\n');
  if (lines.at(-1) === '') lines.pop();
  return count === 0 ? [] : lines.slice(-count);
}

/** Reads from `position` to the end, or from 0 if the file is shorter (its writer has truncated it). */
async function readToEnd(
  path: string,
  position: number,
): Promise<{ readonly startOffset: number; readonly bytes: Buffer }> {
  const file = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  if (file === undefined) return { startOffset: 0, bytes: Buffer.alloc(0) };
  try {
    const { size } = await file.stat();
    const startOffset = position > size ? 0 : position;
    const bytes = Buffer.alloc(size - startOffset);
    await file.read(bytes, 0, bytes.length, startOffset);
    return { startOffset, bytes };
  } finally {
    await file.close();
  }
}

/** Reads lines from a file as it grows, like `tail -f`. */
export class OutputTailer {
  readonly #path: string;
  #position = 0;

  constructor(path: string) {
    this.#path = path;
  }

  async readLastAndSeekToEnd(count: number): Promise<readonly string[]> {
    const { bytes } = await readToEnd(this.#path, 0);
    this.#position = bytes.length;
    return takeLastLines(bytes, count);
  }

  /** Returns the complete lines added since the last call. */
  async readNewLines(): Promise<readonly string[]> {
    const { startOffset, bytes } = await readToEnd(this.#path, this.#position);
    const complete = bytes.subarray(0, bytes.lastIndexOf(NEWLINE) + 1);
    this.#position = startOffset + complete.length;
    return takeLastLines(complete, Number.POSITIVE_INFINITY);
  }
}

export interface OutputLine {
  readonly node: string;
  readonly line: string;
}

/** Matches the timestamp that starts each text or JSON line of a node's output. Continuation lines have none. */
const TIMESTAMP_PATTERN = /^(?:\{"time":")?(\d{4}-\d\d-\d\dT[\d:.]+Z)/;

/** Sorts the lines of several nodes by timestamp, preserving the order of each node's own lines. */
export function sortOutputByTime(lines: readonly OutputLine[]): readonly OutputLine[] {
  const lastKeyByNode = new Map<string, string>();
  const keyedLines = lines.map((line) => {
    const previousKey = lastKeyByNode.get(line.node) ?? '';
    const [, time = previousKey] = TIMESTAMP_PATTERN.exec(line.line) ?? [];
    // Never let a node's sort key decrease: its clock may have been set back.
    const sortKey = time > previousKey ? time : previousKey;
    lastKeyByNode.set(line.node, sortKey);
    return { line, sortKey };
  });
  return keyedLines
    .sort((a, b) => (a.sortKey === b.sortKey ? 0 : a.sortKey < b.sortKey ? -1 : 1))
    .map(({ line }) => line);
}

/** Yields the output of several nodes as it is written. After `signal` aborts, yields the remaining lines and returns. */
export async function* tailOutputs(
  tailers: ReadonlyMap<string, OutputTailer>,
  signal: AbortSignal,
): AsyncGenerator<OutputLine> {
  for (let isLastPoll = false; !isLastPoll;) {
    isLastPoll = signal.aborted;
    const newLines: OutputLine[] = [];
    for (const [node, tailer] of tailers) {
      for (const line of await tailer.readNewLines()) newLines.push({ node, line });
    }
    yield* sortOutputByTime(newLines);
    if (!isLastPoll) await sleep(TAIL_POLL_MS, signal);
  }
}

/** How many lines to search for the last error: enough for the message and the suggestions after it. */
export const ERROR_LINES_MAX = 20;

export interface NodeExitError {
  /** The first sentence of the error message, without the full stop. */
  readonly reason: string;
  readonly suggestions: readonly string[];
}

/** Reads a stopped node's exit error from its output. Undefined if the node was killed or stopped normally. */
export async function readLastError({
  outputPath,
}: Pick<ClusterNode, 'outputPath'>): Promise<NodeExitError | undefined> {
  const lines = await readLastLines(outputPath, ERROR_LINES_MAX).catch(() => []);
  const errorPosition = lines.findLastIndex((line) => line.startsWith('Error: '));
  const linesAfterError = lines.slice(errorPosition + 1);
  // Suggestions are indented. Any other line after the error comes from a later run.
  if (errorPosition === -1 || !linesAfterError.every((line) => line.startsWith('  '))) return undefined;
  const [reason = ''] = (lines[errorPosition] ?? '').slice('Error: '.length).split(/\.(?: |$)/);
  return { reason, suggestions: joinPrintedLines(linesAfterError) };
}
