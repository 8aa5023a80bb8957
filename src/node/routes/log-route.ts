import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Route, RouteRequest } from '../../net/http/route.ts';
import { logIndex } from '../../raft/model/brands.ts';
import type { RaftService } from '../../raft/service.ts';

/**
 * Creates `GET /raft/log?from=INDEX`, which returns committed entries in the on-disk format of the log, for backups.
 * `checkRequest` returns the request, or throws to reject it.
 */
export function createLogRoute(service: RaftService, checkRequest: (request: RouteRequest) => RouteRequest): Route {
  return {
    method: 'GET',
    path: PATHS.log,
    role: 'read',
    bodyBytesMax: SMALL_BODY_BYTES_MAX,
    handle: async (request) => {
      const fromText = checkRequest(request).query.get('from') ?? '1';
      if (!/^[1-9]\d{0,14}$/.test(fromText))
        throw new RaftError('bad-request', `"from" must be an index, not "${fromText}".`);
      const { entries, commitIndex, stateHash } = await service.readLog(logIndex(Number(fromText)));
      const headers = {
        ...(commitIndex === null ? {} : { [HEADERS.commitIndex]: String(commitIndex) }),
        ...(stateHash === undefined ? {} : { [HEADERS.stateHash]: String(stateHash) }),
      };
      return { status: 200, contentType: 'application/octet-stream', body: encodeFrames(entries), headers };
    },
  };
}
