import { basename, dirname, join, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import type { Problem } from '../../logfmt/damage.ts';
import { decodeCommitHint } from '../../logfmt/records.ts';
import type { ScanResult } from '../../logfmt/scan.ts';
import { LOG_DIRECTORY, type LogLocation, roleOf } from './locate.ts';
import { readBytes } from './log-file.ts';

const COMMIT_FILE = 'commit';

/**
 * The index up to which a log is known to be committed, from the `commit` file of its data directory. A node refuses to
 * start if its log ends before this index. It is 0 for a single file, for segments that are not the end of a log, and
 * if the hint is missing or damaged.
 *
 * Read it before the log: a running node may raise it later. Errors: `not-permitted`, `disk-failed`.
 */
export async function readCommitHint(location: LogLocation): Promise<bigint> {
  const last = location.segments.at(-1);
  if (last?.firstIndex === undefined) return 0n;
  const directory = dirname(resolve(last.path));
  if (basename(directory) !== LOG_DIRECTORY) return 0n;
  const hint = await commitHintIn(dirname(directory));
  // Check this after reading the hint: a running node may have started another segment, which can have the committed
  // entries.
  return (await roleOf(last)) === 'last' ? hint : 0n;
}

/**
 * Throws `damaged` if a data directory without segments has a commit hint, which means that all segments are lost. Call
 * it if there is no log at `path`. Other errors: `not-permitted`, `disk-failed`.
 */
export async function refuseLostLog(path: string): Promise<void> {
  const directory = resolve(path);
  const dataDirectory = basename(directory) === LOG_DIRECTORY ? dirname(directory) : directory;
  const hint = await commitHintIn(dataDirectory);
  if (hint === 0n) return;
  throw new RaftError(
    'damaged',
    `All segments of the log in ${dataDirectory} are gone, but entries up to ${hint} are known to be committed.`,
    {
      suggestions: [
        `If ${LOG_DIRECTORY}/00000000000000000001.log and later files were moved, put them back.`,
        'Otherwise replace the node with a new one: a new id and an empty data directory.',
      ],
    },
  );
}

/** Applies the commit hint to a problem: a torn tail is fatal if it contains committed entries. */
export function judgedByHint(problem: Problem, hint: bigint): Problem {
  const { kind, index, detail } = problem;
  if (kind !== 'torn-tail' || index === undefined || index > hint) return problem;
  const why = `entries up to ${hint} are committed and must not be cut`;
  return { ...problem, detail: `${detail}; ${why}`, fatal: true };
}

/**
 * The problem of a log that ends before the commit hint without a torn tail. `firstIndex` is the expected first index
 * of the last segment.
 */
export function missingCommitted(
  result: ScanResult,
  firstIndex: bigint | undefined,
  hint: bigint,
): Problem | undefined {
  const lastIndex = result.lastKept?.index ?? (firstIndex ?? 1n) - 1n;
  if (lastIndex >= hint || result.tornTail !== undefined) return undefined;
  return {
    kind: 'index-gap',
    offset: result.keptBytes,
    length: 0,
    index: lastIndex + 1n,
    detail: `the log ends with index ${lastIndex}, but entries up to ${hint} are committed`,
    fatal: true,
  };
}

/** 0 if it is missing or damaged. */
export async function commitHintIn(dataDirectory: string): Promise<bigint> {
  const decoded = decodeCommitHint(
    await readBytes(join(dataDirectory, COMMIT_FILE), 0, SMALL_BODY_BYTES_MAX),
  );
  return decoded.type === 'value' ? BigInt(decoded.value) : 0n;
}
