import { createReadStream } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { OverviewDecoder, parseRecordingHeader, type RecordingHeader } from './format.ts';
import { computeMedianIntervalMs } from './polls.ts';

/** A recorded series of overviews, one for each poll of the cluster. It has at least one. */
export interface Recording {
  readonly header: RecordingHeader;
  readonly overviews: readonly ClusterOverview[];
  /** A warning for the user if part of the file could not be read. */
  readonly damageWarning: string | undefined;
}

/** Longest accepted line, which is enough for an overview of a thousand nodes. */
const LINE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reads a recording, or the output of `raft top --json`. Throws `damaged` if the file is neither, `unsupported` if a
 * newer version wrote it, and `no-such-file`, `not-permitted` or `disk-failed` if it cannot be read.
 */
export async function readRecording(path: string): Promise<Recording> {
  const decoder = new OverviewDecoder();
  const overviews: ClusterOverview[] = [];
  let header: RecordingHeader | undefined;
  let lineCount = 0;
  let damagedLineNumber: number | undefined;
  const lineLimit = { bytesMax: LINE_BYTES_MAX, createTooLongError: () => createNotRecordingError(path) };
  try {
    for await (const lines of readLineBatches(createReadStream(path), lineLimit))
      for (const line of lines) {
        lineCount++;
        const value = tryParseJsonBytes(line);
        if (lineCount === 1) header = parseRecordingHeader(value);
        // After a damaged line, only count the remaining lines: they are deltas that build on the damaged one.
        if (damagedLineNumber !== undefined || (lineCount === 1 && header !== undefined)) continue;
        const overview = decoder.decode(value);
        if (overview === undefined && lineCount === 1) throw createNotRecordingError(path);
        if (overview === undefined) damagedLineNumber = lineCount;
        else overviews.push(overview);
      }
  } catch (error) {
    throw error instanceof RaftError ? error : createReadError(path, error);
  }
  if (header === undefined && overviews.length === 0) throw createNotRecordingError(path);
  if (overviews.length === 0 && damagedLineNumber !== undefined)
    throw new RaftError('damaged', `Line ${damagedLineNumber} of ${path} is damaged, and later lines depend on it.`);
  if (overviews.length === 0)
    throw new RaftError('damaged', `${path} is empty: the recording stopped before any node answered.`);
  return {
    header: header ?? inferHeader(overviews),
    overviews,
    damageWarning: damagedLineNumber === undefined ? undefined : describeDamage(path, damagedLineNumber, lineCount),
  };
}

function describeDamage(path: string, damagedLineNumber: number, lineCount: number): string {
  return damagedLineNumber === lineCount
    ? `The last line of ${path} is incomplete and was skipped.`
    : `Line ${damagedLineNumber} of ${path} is damaged. Lines ${damagedLineNumber} to ${lineCount} were skipped.`;
}

function createNotRecordingError(path: string): RaftError {
  return new RaftError('damaged', `${path} is not a recording.`, {
    suggestions: [
      suggest('top', [{ record: 'FILE' }], 'records a cluster'),
      suggest('log inspect', ['FILE'], 'opens a log'),
    ],
  });
}

/** Infers a header for the output of `raft top --json`, which has none. */
function inferHeader(overviews: readonly ClusterOverview[]): RecordingHeader {
  const [first] = overviews;
  return {
    intervalMs: Math.max(computeMedianIntervalMs(overviews), 1),
    version: first?.nodes.find(({ version }) => version !== null)?.version ?? 'unknown',
    utcOffsetMinutes: getLocalZone().getOffsetMs(first?.atMs ?? 0) / 60_000,
  };
}
