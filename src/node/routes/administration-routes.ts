import {
  parseMembershipRequest,
  parseSetConfigurationRequest,
  parseTransferRequest,
} from '../../client/protocol/membership.ts';
import { parseReservationRequest } from '../../client/protocol/reservation.ts';
import { getHttpStatus, toRaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { PATHS } from '../../net/http/paths.ts';
import {
  buildJsonResponse,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_TYPE,
} from '../../net/http/route.ts';
import type { RaftService, RequestOptions } from '../../raft/service.ts';

/** The routes that change the members or the leader. `optionsOf` throws for requests that must be refused. */
export function administrationRoutes(
  service: RaftService,
  optionsOf: (request: RouteRequest) => RequestOptions,
): readonly Route[] {
  const post = (
    path: string,
    handle: (body: Uint8Array, options: RequestOptions) => Promise<RouteResponse>,
  ): Route => ({
    method: 'POST',
    path,
    role: 'admin',
    bodyBytesMax: SMALL_BODY_BYTES_MAX,
    handle: (request) => handle(request.body, optionsOf(request)),
  });
  return [
    post(PATHS.configuration, async (body, options) =>
      buildJsonResponse(200, await service.changeConfiguration(parseMembershipRequest(body), options)),
    ),
    post(PATHS.setConfiguration, (body, options) => setConfiguration(service, body, options)),
    post(PATHS.transfer, async (body, options) =>
      buildJsonResponse(200, await service.transferLeadership(parseTransferRequest(body), options)),
    ),
    // Not forwarded: only the leader answers.
    post(PATHS.reserve, async (body, options) =>
      buildJsonResponse(200, await service.reserveStop(parseReservationRequest(body), options)),
    ),
    post(PATHS.upgrade, async (_, options) => buildJsonResponse(200, await service.finishUpgrade(options))),
  ];
}

/**
 * peterbourgon/raft takes gob here, which never worked. This body is `{"peers":[{"id","url"}]}`, with all voters of the
 * new configuration. The response is the same as there: `{"success":true}` or `{"error"}`.
 */
async function setConfiguration(
  service: RaftService,
  body: Uint8Array,
  options: RequestOptions,
): Promise<RouteResponse> {
  try {
    await service.changeConfiguration(parseSetConfigurationRequest(body), options);
    return compatibleAnswer(200, { success: true });
  } catch (thrown) {
    const error = toRaftError(thrown);
    const form =
      error.code === 'bad-request'
        ? ' Expected {"peers":[{"id":"1","url":"http://127.0.0.1:7001"}]}, with every member.'
        : '';
    return compatibleAnswer(getHttpStatus(error.code), { error: `${error.message}${form}` });
  }
}

function compatibleAnswer(status: number, body: unknown): RouteResponse {
  return { status, contentType: TEXT_TYPE, body: `${JSON.stringify(body)}\n` };
}
