import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { RaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { getCopyBudgetBytes } from '../../lib/sys/copy-budget.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { BLOCK_BYTES_MAX, encodeSnapshot } from '../../logfmt/snapshot.ts';
import { HEADERS } from '../../net/http/paths.ts';
import type { RouteCost, RouteRequest, RouteResponse, StreamedRouteResponse } from '../../net/http/route.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { PAUSE, type RaftService, type RequestOptions } from '../../raft/service.ts';

/** A download holds a view of the state until it ends. */
export const SNAPSHOT_COST: RouteCost = { kind: 'read', reservedBytes: 32 * 1024 * 1024 };
/** Decoded entries are larger than their frames. */
export const LOG_PAGE_COST: RouteCost = { kind: 'read', reservedBytes: 4 * LOG_PAGE_BYTES_MAX };

/** Once the response has begun, an error can only cut it short. So it waits this long for one. */
const ERROR_WAIT_MS = 500;
/** How long applying stays paused for a client, once no more of the snapshot fits into memory. */
const CLIENT_WAIT_MS = 5_000;

/** `GET /raft/snapshot` returns a snapshot file that includes every command acknowledged before the request. */
export async function handleSnapshot(service: RaftService, options: RequestOptions): Promise<StreamedRouteResponse> {
  const { info, state, [PAUSE]: pause } = await service.snapshot(options);
  const response = { status: 200, contentType: 'application/octet-stream', chunks: encodeSnapshot(info, state) };
  if (pause === undefined) return response;
  const budgetBytes = pause.isCopiedAtAnySize ? Number.MAX_SAFE_INTEGER : getCopyBudgetBytes();
  const buffer = new PassThrough({ objectMode: true, readableHighWaterMark: Math.ceil(budgetBytes / BLOCK_BYTES_MAX) });
  // The reader of `buffer` gets the error.
  buffer.on('error', () => {});
  const reading = readAhead(response.chunks, buffer, options.signal).finally(pause.resume);
  reading.catch((error: Error) => buffer.destroy(error));
  await Promise.race([reading, setTimeout(ERROR_WAIT_MS, undefined, { ref: false })]);
  return { ...response, chunks: buffer };
}

/** Reads ahead of the client, so that a slow one cannot prolong the pause. Throws `too-large` if it would. */
async function readAhead(blocks: Iterable<Uint8Array>, buffer: PassThrough, signal: AbortSignal | undefined) {
  let deadline: AbortSignal | undefined;
  for (const block of blocks) {
    if (buffer.write(block)) await setImmediate();
    else {
      deadline ??= AbortSignal.timeout(CLIENT_WAIT_MS);
      await once(buffer, 'drain', { signal: AbortSignal.any([deadline, signal ?? deadline]) }).catch(() => {});
    }
    if (signal?.aborted || buffer.destroyed) throw new RaftError('stopping', 'The download was given up.');
    if (deadline?.aborted) throw new RaftError('too-large', 'The client is too slow for a snapshot of this size.');
  }
  buffer.end();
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
