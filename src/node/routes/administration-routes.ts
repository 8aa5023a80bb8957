import type { HttpForwarder } from '../../client/forward.ts';
import {
  parseMembershipRequest,
  parseReservationRequest,
  parseSetConfigurationRequest,
  parseTransferRequest,
} from '../../client/protocol/admin-json.ts';
import { getHttpStatus, RaftError, toRaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import { PATHS } from '../../net/http/paths.ts';
import {
  buildJsonResponse,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_CONTENT_TYPE,
} from '../../net/http/route.ts';
import { nodeId } from '../../raft/model/brands.ts';
import type { RaftService, RequestOptions } from '../../raft/service.ts';

/** `toRequestOptions` may throw to reject a request. */
export function createAdministrationRoutes(
  service: RaftService,
  toRequestOptions: (request: RouteRequest) => RequestOptions,
  forwarder: HttpForwarder | undefined,
): readonly Route[] {
  const createPostRoute = (
    path: string,
    handle: (body: Uint8Array, options: RequestOptions, request: RouteRequest) => Promise<RouteResponse>,
  ): Route => ({
    method: 'POST',
    path,
    role: 'admin',
    cost: { kind: 'control' },
    bodyBytesMax: SMALL_BODY_BYTES_MAX,
    handle: (request) => handle(request.body, toRequestOptions(request), request),
  });
  /** A follower answers `not-leader`, unless the request has `relay=true`. */
  const createLeaderRoute = <T>(
    path: string,
    parse: (body: Uint8Array) => T,
    run: (json: T, options: RequestOptions) => Promise<unknown>,
  ): Route =>
    createPostRoute(path, async (body, options, { query, signal }) => {
      const json = parse(body);
      const { role, leaderId } = service.status();
      if (role === 'leader' || query.get('relay') !== 'true' || forwarder === undefined)
        return buildJsonResponse(200, await run(json, options));
      if (leaderId === null) throw new RaftError('no-leader', 'This node knows no leader. Nothing was changed.');
      const response = await forwarder.postAdminRequest(nodeId(leaderId), path, json, signal);
      return buildJsonResponse(200, tryParseJsonBytes(response));
    });
  return [
    createPostRoute(PATHS.configuration, async (body, options) =>
      buildJsonResponse(200, await service.changeConfiguration(parseMembershipRequest(body), options)),
    ),
    createPostRoute(PATHS.setConfiguration, (body, options) => handleSetConfiguration(service, body, options)),
    createPostRoute(PATHS.transfer, async (body, options) =>
      buildJsonResponse(200, await service.transferLeadership(parseTransferRequest(body), options)),
    ),
    createLeaderRoute(PATHS.reserve, parseReservationRequest, (json, options) => service.reserveStop(json, options)),
    createLeaderRoute(
      PATHS.upgrade,
      () => ({}),
      (_, options) => service.finishUpgrade(options),
    ),
  ];
}

/**
 * Handles `POST /raft/setconfiguration`. In the Go library peterbourgon/raft, this route expected Go's gob encoding
 * and never worked. Here it takes `{"peers":[{"id","url"}]}` with all voters of the new configuration.
 * The response matches that library's: `{"success":true}` or `{"error"}`.
 */
async function handleSetConfiguration(
  service: RaftService,
  body: Uint8Array,
  options: RequestOptions,
): Promise<RouteResponse> {
  try {
    await service.changeConfiguration(parseSetConfigurationRequest(body), options);
    return buildLegacyResponse(200, { success: true });
  } catch (thrown) {
    const error = toRaftError(thrown);
    const formatHint =
      error.code === 'bad-request'
        ? ' Expected {"peers":[{"id":"1","url":"http://127.0.0.1:7001"}]}, with every member.'
        : '';
    return buildLegacyResponse(getHttpStatus(error.code), { error: `${error.message}${formatHint}` });
  }
}

/** Builds a response as peterbourgon/raft does: JSON, but with the content type of text. */
function buildLegacyResponse(status: number, body: unknown): RouteResponse {
  return { status, contentType: TEXT_CONTENT_TYPE, body: `${JSON.stringify(body)}\n` };
}
