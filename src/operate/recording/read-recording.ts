import { createReadStream } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { reserveHeap } from '../../lib/sys/heap-guard.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { convertToUtf8, decodeTextFile, NOT_TEXT } from '../../lib/text/text-encoding.ts';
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

const WHITESPACE_BYTES = Buffer.from(' \t\r');

/**
 * Reads a recording, or the output of `raft top --json`. Throws `damaged` if the file is neither, `unsupported` if a
 * newer version wrote it, and `no-such-file`, `not-permitted` or `disk-failed` if it cannot be read.
 */
export async function readRecording(path: string): Promise<Recording> {
  const decoder = new OverviewDecoder();
  const overviews: ClusterOverview[] = [];
  let header: RecordingHeader | undefined;
  let lineNumber = 0;
  let lastLineNumber = 0;
  let damagedLineNumber: number | undefined;
  const lineLimit = { bytesMax: LINE_BYTES_MAX, createTooLongError: () => createNotRecordingError(path) };
  const notTextError = createNotRecordingError(path, `: ${NOT_TEXT}`);
  try {
    const chunks = convertToUtf8(readChunks(path), () => notTextError);
    for await (const lines of readLineBatches(chunks, lineLimit))
      for (const line of lines) {
        lineNumber++;
        if (line.every((byte) => WHITESPACE_BYTES.includes(byte))) continue;
        const isFirst = lastLineNumber === 0;
        lastLineNumber = lineNumber;
        const value = tryParseJsonBytes(line);
        if (isFirst) header = parseRecordingHeader(value);
        // After a damaged line, only count the remaining lines: they are deltas that build on the damaged one.
        if (damagedLineNumber !== undefined || (isFirst && header !== undefined)) continue;
        reserveHeap('The recording');
        const overview = decoder.decode(value);
        if (overview === undefined && isFirst)
          throw decodeTextFile(line) === undefined ? notTextError : createNotRecordingError(path);
        if (overview === undefined) damagedLineNumber = lineNumber;
        else overviews.push(overview);
      }
  } catch (error) {
    if (error !== notTextError || (header ?? overviews[0]) === undefined)
      throw error instanceof RaftError ? error : createReadError(path, error);
    // The file was cut in the middle of a character.
    lastLineNumber = lineNumber + 1;
    damagedLineNumber ??= lastLineNumber;
  }
  if (header === undefined && overviews.length === 0) throw createNotRecordingError(path);
  if (overviews.length === 0 && damagedLineNumber !== undefined)
    throw new RaftError('damaged', `Line ${damagedLineNumber} of ${path} is damaged, and later lines depend on it.`);
  if (overviews.length === 0)
    throw new RaftError('damaged', `${path} is empty: the recording stopped before any node answered.`);
  return {
    header: header ?? inferHeader(overviews),
    overviews,
    damageWarning:
      damagedLineNumber === undefined ? undefined : describeDamage(path, damagedLineNumber, lastLineNumber),
  };
}

async function* readChunks(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path);
}

function describeDamage(path: string, damagedLineNumber: number, lineCount: number): string {
  return damagedLineNumber === lineCount
    ? `The last line of ${path} is incomplete and was skipped.`
    : `Line ${damagedLineNumber} of ${path} is damaged. Lines ${damagedLineNumber} to ${lineCount} were skipped.`;
}

function createNotRecordingError(path: string, detail = ''): RaftError {
  return new RaftError('damaged', `${path} is not a recording${detail}.`, {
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
