import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { encodeSnapshot } from '../../logfmt/snapshot.ts';
import { PATHS } from '../../net/http/paths.ts';
import { buildJsonResponse, type Route, type RouteRequest } from '../../net/http/route.ts';
import type { RaftService, RequestOptions } from '../../raft/service.ts';

/**
 * `GET /raft/snapshot` returns a snapshot file that includes every command acknowledged before the request. For that
 * guarantee, a follower fetches the leader's read index from `POST /raft/readindex`.
 */
export function createSnapshotRoutes(
  service: RaftService,
  toRequestOptions: (request: RouteRequest) => RequestOptions,
): readonly Route[] {
  return [
    {
      method: 'GET',
      path: PATHS.snapshot,
      role: 'read',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: async (request) => {
        const { info, state } = await service.snapshot(toRequestOptions(request));
        return { status: 200, contentType: 'application/octet-stream', chunks: encodeSnapshot(info, state) };
      },
    },
    {
      method: 'POST',
      path: PATHS.readIndex,
      role: 'peer',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: async (request) => buildJsonResponse(200, { index: await service.readIndex(toRequestOptions(request)) }),
    },
  ];
}
