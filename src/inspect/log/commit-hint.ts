import { basename, dirname, join, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Problem } from '../../logfmt/damage.ts';
import { decodeCommitHint } from '../../logfmt/records.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { classifySegment, getDataDirectory, LOG_DIRECTORY_NAME, type LogLocation } from './locate.ts';
import { readBytes } from './log-file.ts';

const COMMIT_FILE = 'commit';

/**
 * Reads the commit hint: the index up to which a log is known to be committed, from the `commit` file of its data
 * directory. A node refuses to start if its log ends before this index. Returns 0 for a single file, for segments
 * that are not the end of a log, and if the hint is missing or damaged.
 *
 * Read the hint before the log, because a running node may raise it. Errors: `not-permitted`, `disk-failed`.
 */
export async function readCommitHint(location: LogLocation): Promise<bigint> {
  const lastSegment = location.segments.at(-1);
  if (lastSegment?.firstIndex === undefined) return 0n;
  const directory = getDataDirectory(location);
  if (directory === undefined) return 0n;
  // A leader sends a snapshot only if it is ahead of all that the node has committed.
  if (lastSegment.isPlaceholder) return lastSegment.firstIndex - 1n;
  const commitHint = await readCommitHintFile(directory);
  // Check for a later segment only after reading the hint: a running node may have just started one.
  return (await classifySegment(lastSegment)) === 'last' ? commitHint : 0n;
}

/**
 * Call this only if `path` has no log. Throws `damaged` if its data directory has a commit hint, which proves that
 * segments existed and are lost. Other errors: `not-permitted`, `disk-failed`.
 */
export async function throwIfLogLost(path: string): Promise<void> {
  const directory = resolve(path);
  const dataDirectory = basename(directory) === LOG_DIRECTORY_NAME ? dirname(directory) : directory;
  const commitHint = await readCommitHintFile(dataDirectory);
  if (commitHint === 0n) return;
  throw new RaftError(
    'damaged',
    `All segments of the log in ${dataDirectory} are gone, but entries up to ${commitHint} are known to be committed.`,
    {
      suggestions: [
        `If ${LOG_DIRECTORY_NAME}/00000000000000000001.log and later files were moved, put them back.`,
        'Otherwise, if the other nodes have a leader, restart this node to copy their data. If not:',
        suggest('recover plan', [], 'shows what the other logs can restore'),
      ],
    },
  );
}

/** Marks a torn tail (an incomplete last write) as fatal if it contains committed entries. */
export function escalateTornTail(problem: Problem, commitHint: bigint): Problem {
  const { kind, index, detail } = problem;
  if (kind !== 'torn-tail' || index === undefined || index > commitHint) return problem;
  const reason = `entries up to ${commitHint} are committed and must not be truncated`;
  const { isSuspect: _, ...certain } = problem;
  return { ...certain, detail: `${detail}; ${reason}`, fatal: true };
}

/** Reports a log that ends before the commit hint, unless it has a torn tail: `escalateTornTail` covers that. */
export function findMissingCommittedEntries(
  result: ScanResult,
  lastSegmentFirstIndex: bigint | undefined,
  commitHint: bigint,
): Problem | undefined {
  // `lastKept` is the last valid entry, and `keptBytes` its end offset.
  const lastIndex = result.lastKept?.index ?? (lastSegmentFirstIndex ?? 1n) - 1n;
  if (lastIndex >= commitHint || result.tornTail !== undefined) return undefined;
  return {
    kind: 'index-gap',
    offset: result.keptBytes,
    length: 0,
    index: lastIndex + 1n,
    detail: `the log ends with index ${lastIndex}, but entries up to ${commitHint} are committed`,
    fatal: true,
  };
}

/** Reads the commit hint of a data directory. Returns 0 if the file is missing or damaged. */
export async function readCommitHintFile(dataDirectory: string): Promise<bigint> {
  const decoded = decodeCommitHint(await readBytes(join(dataDirectory, COMMIT_FILE), 0, SMALL_BODY_BYTES_MAX));
  return decoded.type === 'value' ? BigInt(decoded.value) : 0n;
}
