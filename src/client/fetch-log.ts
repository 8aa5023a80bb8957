import { concatBytes } from '../lib/bytes.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { decodeEntries } from '../logfmt/frame.ts';
import type { HttpAgents } from '../net/http/agents.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import { logIndex } from '../raft/model/brands.ts';
import type { LogPage } from '../raft/service.ts';
import { openStream, type StreamResponse } from './transport/http-stream.ts';
import { createUnreachableError } from './transport/response-outcome.ts';

export interface FetchedLog extends LogPage {
  /** The encoded entries, exactly as received. */
  readonly frames: Uint8Array;
  /** The node's wall clock from the `Date` header, rounded down to a second; NaN if the header is missing. */
  readonly serverTimeMs: number;
}

export interface LogRequest {
  readonly server: string;
  /** The index of the first entry to fetch. */
  readonly from: number;
  /** The request fails if the node sends nothing for this long, in milliseconds. */
  readonly idleTimeoutMs: number;
}

/** Fetches committed entries from one node. Errors: `compacted`, `unreachable`. */
export async function fetchLog(agents: HttpAgents, { server, from, idleTimeoutMs }: LogRequest): Promise<FetchedLog> {
  const path = `${PATHS.log}?from=${from}`;
  try {
    const response = await openStream(agents, { server, path, headersTimeoutMs: idleTimeoutMs, idleTimeoutMs });
    return await readLogPage(response, from);
  } catch (error) {
    throw error instanceof RaftError ? error : createUnreachableError(server, toRaftError(error).message);
  }
}

async function readLogPage(response: StreamResponse, from: number): Promise<FetchedLog> {
  const frames = concatBytes(await Array.fromAsync(response.readChunks()));
  const { entries, stopReason } = decodeEntries(frames);
  if (stopReason !== 'complete' || entries.some(({ index }, offset) => index !== from + offset))
    throw new Error('the received entries are damaged');
  const { [HEADERS.commitIndex]: commitIndexHeader, [HEADERS.stateHash]: stateHashHeader } = response.headers;
  const valueHashHeader = response.headers[HEADERS.valueHash];
  return {
    entries,
    frames,
    serverTimeMs: Date.parse(String(response.headers.date)),
    commitIndex: commitIndexHeader === undefined ? null : logIndex(Number(commitIndexHeader)),
    stateHash: stateHashHeader === undefined ? undefined : Number(stateHashHeader),
    valueHash: valueHashHeader === undefined ? undefined : Number(valueHashHeader),
  };
}
