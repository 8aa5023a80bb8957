import { createReadStream } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { getLocalZone } from '../../lib/sys/time-zone.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { headerIn, OverviewDecoder, type RecordingHeader } from './format.ts';

/** What was seen of a cluster. There is at least one overview. */
export interface Recording {
  readonly header: RecordingHeader;
  readonly overviews: readonly ClusterOverview[];
  /** A sentence, if a part of the file could not be read. */
  readonly damage: string | undefined;
}

/** An overview of a thousand nodes is shorter. */
const LINE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reads a recording, or the output of `raft top --json`. Errors: `no-such-file`, `not-permitted`, `disk-failed`,
 * `damaged` if it is neither, `unsupported` if a newer program wrote it.
 */
export async function readRecording(path: string): Promise<Recording> {
  const decoder = new OverviewDecoder();
  const overviews: ClusterOverview[] = [];
  let header: RecordingHeader | undefined;
  let count = 0;
  let damaged: number | undefined;
  const limit = { bytesMax: LINE_BYTES_MAX, createTooLongError: () => noRecording(path) };
  try {
    for await (const lines of readLineBatches(createReadStream(path), limit))
      for (const line of lines) {
        count++;
        const value = tryParseJsonBytes(line);
        if (count === 1) header = headerIn(value);
        if (damaged !== undefined || (count === 1 && header !== undefined)) continue;
        const overview = decoder.overview(value);
        if (overview === undefined && count === 1) throw noRecording(path);
        if (overview === undefined) damaged = count;
        else overviews.push(overview);
      }
  } catch (error) {
    throw error instanceof RaftError ? error : createReadError(path, error);
  }
  if (header === undefined && overviews.length === 0) throw noRecording(path);
  if (overviews.length === 0 && damaged !== undefined)
    throw new RaftError('damaged', `Line ${damaged} of ${path} is damaged, and the others build on it.`);
  if (overviews.length === 0)
    throw new RaftError('damaged', `${path} is empty: its recording ended before the nodes had answered.`);
  return {
    header: header ?? headerFor(overviews),
    overviews,
    damage: damaged === undefined ? undefined : damageWords(path, damaged, count),
  };
}

function damageWords(path: string, damaged: number, count: number): string {
  return damaged === count
    ? `The last line of ${path} is incomplete, and is left out.`
    : `Line ${damaged} of ${path} is damaged. It and the ${count - damaged} after it are left out.`;
}

function noRecording(path: string): RaftError {
  return new RaftError('damaged', `${path} is not a recording.`, {
    suggestions: ['raft top --record FILE   # makes one', 'raft log inspect FILE    # opens a log'],
  });
}

/** For the output of `raft top --json`, which has none. */
function headerFor(overviews: readonly ClusterOverview[]): RecordingHeader {
  const pauses = overviews.slice(1).map(({ atMs }, i) => atMs - (overviews[i]?.atMs ?? atMs));
  const usual = pauses.toSorted((a, b) => a - b)[Math.floor(pauses.length / 2)] ?? 0;
  const [first] = overviews;
  return {
    intervalMs: Math.max(usual, 1),
    version: first?.nodes.find(({ version }) => version !== null)?.version ?? 'unknown',
    utcOffsetMinutes: getLocalZone().offsetAt(first?.atMs ?? 0) / 60_000,
  };
}
