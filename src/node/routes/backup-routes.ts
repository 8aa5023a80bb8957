import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { HEADERS } from '../../net/http/paths.ts';
import type { RouteCost, RouteRequest, RouteResponse, StreamedRouteResponse } from '../../net/http/route.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { PAUSE, type RaftService, type RequestOptions } from '../../raft/service.ts';
import { readAhead } from './read-ahead.ts';

/** A download holds a view of the state until it ends. */
export const SNAPSHOT_COST: RouteCost = { kind: 'read', reservedBytes: 32 * 1024 * 1024 };
/** Decoded entries are larger than their frames. */
export const LOG_PAGE_COST: RouteCost = { kind: 'read', reservedBytes: 4 * LOG_PAGE_BYTES_MAX };

/** Once the response has begun, an error can only cut it short. So it waits this long for one. */
const ERROR_WAIT_MS = 100;

/** `GET /raft/snapshot` returns a snapshot file that includes every command acknowledged before the request. */
export async function handleSnapshot(
  service: RaftService,
  options: RequestOptions,
  logger: Logger | undefined,
): Promise<StreamedRouteResponse> {
  const { info, state, [PAUSE]: pause } = await service.snapshot(options);
  const response = { status: 200, contentType: 'application/octet-stream', chunks: encodeSnapshot(info, state) };
  if (pause === undefined) return response;
  const { signal } = options;
  const { chunks, read } = readAhead(response.chunks, { directory: pause.dataDir ?? tmpdir(), signal });
  await Promise.race([read.finally(pause.resume), setTimeout(ERROR_WAIT_MS, undefined, { ref: false })]);
  read.catch((error: unknown) => {
    if (!signal?.aborted) logger?.warn(`The download of a snapshot was cut short: ${getErrorMessage(error)}`);
  });
  return { ...response, chunks };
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
