import { PassThrough } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { getCopyBudgetBytes } from '../../lib/sys/copy-budget.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { BLOCK_BYTES_MAX, encodeSnapshot } from '../../logfmt/snapshot.ts';
import { HEADERS } from '../../net/http/paths.ts';
import type { RouteCost, RouteRequest, RouteResponse, StreamedRouteResponse } from '../../net/http/route.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { type RaftService, RESUME, type RequestOptions } from '../../raft/service.ts';

/** A download holds a view of the state until it ends. */
export const SNAPSHOT_COST: RouteCost = { kind: 'read', reservedBytes: 32 * 1024 * 1024 };
/** Decoded entries are larger than their frames. */
export const LOG_PAGE_COST: RouteCost = { kind: 'read', reservedBytes: 4 * LOG_PAGE_BYTES_MAX };

/** `GET /raft/snapshot` returns a snapshot file that includes every command acknowledged before the request. */
export async function handleSnapshot(service: RaftService, options: RequestOptions): Promise<StreamedRouteResponse> {
  const { info, state, [RESUME]: resume } = await service.snapshot(options);
  const blocks = encodeSnapshot(info, state);
  const chunks = resume === undefined ? blocks : readAhead(blocks, resume, options.signal);
  return { status: 200, contentType: 'application/octet-stream', chunks };
}

/** Reads ahead of the client as far as memory allows, so that the pause seldom depends on it. Then calls `onRead`. */
function readAhead(blocks: Iterable<Uint8Array>, onRead: () => void, signal: AbortSignal | undefined) {
  const readableHighWaterMark = Math.ceil(getCopyBudgetBytes() / BLOCK_BYTES_MAX);
  const buffer = new PassThrough({ objectMode: true, readableHighWaterMark });
  async function* takeTurns() {
    for (const block of blocks) yield await setImmediate(block);
  }
  // The reader of `buffer` gets any error.
  pipeline(takeTurns(), buffer, { signal }).then(onRead, onRead);
  return buffer;
}

/** `GET /raft/log?from=INDEX` returns committed entries in the on-disk format of the log. */
export async function handleLog(service: RaftService, { query }: RouteRequest): Promise<RouteResponse> {
  const fromText = query.get('from') ?? '1';
  if (!/^[1-9]\d{0,14}$/.test(fromText))
    throw new RaftError('bad-request', `"from" must be an index, not "${fromText}".`);
  const { entries, commitIndex, stateHash, valueHash } = await service.readLog(logIndex(Number(fromText)));
  const headers = {
    ...(commitIndex === null ? {} : { [HEADERS.commitIndex]: String(commitIndex) }),
    ...(stateHash === undefined ? {} : { [HEADERS.stateHash]: String(stateHash) }),
    ...(valueHash === undefined ? {} : { [HEADERS.valueHash]: String(valueHash) }),
  };
  return { status: 200, contentType: 'application/octet-stream', body: encodeFrames(entries), headers };
}
