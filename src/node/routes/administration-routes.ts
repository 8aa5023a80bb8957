import {
  parseMembershipRequest,
  parseReservationRequest,
  parseSetConfigurationRequest,
  parseTransferRequest,
} from '../../client/protocol/admin-json.ts';
import { getCurrentMembership } from '../../client/protocol/membership-plan.ts';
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
import { compareMemberships, selectChanges } from '../../raft/model/membership-changes.ts';
import type { MemberFormatter } from '../../raft/runtime/telemetry/server-status.ts';
import {
  type MembershipRequest,
  type RaftService,
  type RequestOptions,
  SENDER,
  type ServiceStatus,
} from '../../raft/service.ts';
import type { HttpForwarder } from '../forward/forward.ts';
import type { AuditLog } from './audit-log.ts';

/** `toRequestOptions` may throw to reject a request. */
export function createAdministrationRoutes(
  service: RaftService,
  toRequestOptions: (request: RouteRequest) => RequestOptions,
  forwarder: HttpForwarder | undefined,
  audit: AuditLog,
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
  const changeMembers = (change: MembershipRequest, options: RequestOptions, { sender }: RouteRequest) => {
    const run = () => service.changeConfiguration(change, options);
    return change.isDryRun
      ? run()
      : audit.record(sender, (format) => describeChange(change, service.status(), format), run);
  };
  const upgradeRoute = createLeaderRoute(
    PATHS.upgrade,
    () => ({}),
    (_, options) => service.finishUpgrade(options),
  );
  return [
    createPostRoute(PATHS.configuration, async (body, ...rest) =>
      buildJsonResponse(200, await changeMembers(parseMembershipRequest(body), ...rest)),
    ),
    createPostRoute(PATHS.setConfiguration, (body, ...rest) =>
      handleSetConfiguration(() => changeMembers(parseSetConfigurationRequest(body), ...rest)),
    ),
    createPostRoute(PATHS.transfer, async (body, options, { sender }) => {
      const { target, backlogWait } = parseTransferRequest(body);
      const withWait = { ...options, [SENDER]: { ...sender, backlogWait } };
      const describe = (format: MemberFormatter) =>
        `transfer leadership to ${target === null ? 'any voter' : format(target)}`;
      return buildJsonResponse(
        200,
        await audit.record(sender, describe, () => service.transferLeadership(target, withWait)),
      );
    }),
    createLeaderRoute(PATHS.reserve, parseReservationRequest, (json, options) => service.reserveStop(json, options)),
    {
      ...upgradeRoute,
      handle: (request) =>
        audit.record(
          request.sender,
          () => 'finish the upgrade',
          async () => upgradeRoute.handle(request),
        ),
    },
  ];
}

function describeChange(request: MembershipRequest, status: ServiceStatus, format: MemberFormatter): string {
  const { voters, learners, expectIndex } = request;
  // A request that builds on another configuration asks for none of its differences from this one.
  const isComparable = expectIndex === null || expectIndex === status.configuration.index;
  const changes = isComparable ? compareMemberships(getCurrentMembership(status.members), request) : [];
  const groups = Object.entries({
    voters,
    learners,
    removing: selectChanges(changes, 'removed'),
    adding: selectChanges(changes, 'added'),
    promoting: selectChanges(changes, 'promoted'),
    demoting: selectChanges(changes, 'demoted'),
  }).flatMap(([label, list]) => (list.length === 0 ? [] : `${label} ${list.map(({ id }) => format(id)).join(', ')}`));
  const moves = selectChanges(changes, 'moved').map(({ id, url }) => `moving ${format(id)} to ${url}`);
  return `change the members to ${[...groups, ...moves].join('; ')}`;
}

/**
 * Handles `POST /raft/setconfiguration`. In the Go library peterbourgon/raft, this route expected Go's gob encoding
 * and never worked. Here it takes `{"peers":[{"id","url"}]}` with all voters of the new configuration.
 * The response matches that library's: `{"success":true}` or `{"error"}`.
 */
async function handleSetConfiguration(change: () => Promise<unknown>): Promise<RouteResponse> {
  try {
    await change();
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
