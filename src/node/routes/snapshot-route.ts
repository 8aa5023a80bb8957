import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { PATHS } from '../../net/http/paths.ts';
import { buildJsonResponse, type Route, type RouteRequest } from '../../net/http/route.ts';
import type { RaftService, RequestOptions } from '../../raft/service.ts';

/**
 * `GET /raft/snapshot`: the state as a snapshot file, with every command acknowledged before the request.
 * `POST /raft/readindex`: what another node asks the leader for this.
 */
export function snapshotRoutes(
  service: RaftService,
  optionsOf: (request: RouteRequest) => RequestOptions,
): readonly Route[] {
  return [
    {
      method: 'GET',
      path: PATHS.snapshot,
      role: 'read',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: async (request) => {
        const { info, state } = await service.snapshot(optionsOf(request));
        return { status: 200, contentType: 'application/octet-stream', chunks: encodeSnapshot(info, state) };
      },
    },
    {
      method: 'POST',
      path: PATHS.readIndex,
      role: 'peer',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: async (request) =>
        buildJsonResponse(200, { index: await service.readIndex(optionsOf(request)) }),
    },
  ];
}
