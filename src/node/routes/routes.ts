import {
  parseCallerHeader,
  parseSessionHeaders,
  toCommandClientError,
} from '../../client/protocol/command-headers.ts';
import type { NodeProbeResult } from '../../client/protocol/peer-answer.ts';
import type { NodeReport, NodeStatus } from '../../client/protocol/schema.ts';
import { encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, READY_TIMEOUT_MS, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import {
  type AnyRoute,
  buildErrorResponse,
  buildJsonResponse,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_TYPE,
} from '../../net/http/route.ts';
import { includesRole, type Role } from '../../net/tls/roles.ts';
import type { Validity } from '../../net/tls/validity.ts';
import type { CommandResult, Consistency, RaftService, RequestOptions } from '../../raft/service.ts';
import { administrationRoutes } from './administration-routes.ts';
import { commandsRoute } from './commands-route.ts';
import { type ItemStore, itemRoutes } from './item-routes.ts';
import { logRoute } from './log-route.ts';
import { METRICS_TYPE, metricsText } from './metrics.ts';
import { snapshotRoutes } from './snapshot-route.ts';
import { watchRoute } from './watch-route.ts';

export interface UserRoutesOptions {
  readonly service: RaftService;
  /** Asks another member for its report. Undefined if there is no member with this id. */
  askPeer?(id: string): Promise<NodeProbeResult> | undefined;
  /** Makes sure that the report knows whether the disk takes writes. */
  checkDisk?(): Promise<void>;
  /** The part of the node's status that its service does not know. */
  readonly node: Pick<NodeStatus, 'clusterId' | 'incarnation' | 'version' | 'pid' | 'machine'>;
  /** How long the certificate of the node is valid; undefined without TLS. */
  certificate?(): Validity | undefined;
}

export function userRoutes(options: UserRoutesOptions): readonly AnyRoute[] {
  const { service, node } = options;
  const optionsHere = (request: RouteRequest) => optionsOf(refuseOtherCluster(node.clusterId, request));
  return [
    {
      method: 'POST',
      isFrequent: true,
      path: PATHS.command,
      role: 'write',
      bodyBytesMax: COMMAND_BYTES_MAX,
      handle: (request) => handleCommand(service, refuseOtherCluster(node.clusterId, request)),
    },
    {
      method: 'POST',
      isFrequent: true,
      path: PATHS.sessionCommand,
      role: 'write',
      bodyBytesMax: COMMAND_BYTES_MAX,
      handle: (request) => handleSessionCommand(service, refuseOtherCluster(node.clusterId, request)),
    },
    commandsRoute(service, (request) => ({
      forwarded: isForwarded(refuseOtherCluster(node.clusterId, request)),
      caller: callerNameOf(request),
      lacksAdmin: lacksAdmin(request),
    })),
    {
      method: 'POST',
      isFrequent: true,
      path: PATHS.query,
      role: 'read',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: (request) => handleQuery(service, refuseOtherCluster(node.clusterId, request)),
    },
    ...administrationRoutes(service, optionsHere),
    ...snapshotRoutes(service, optionsHere),
    ...(node.machine === 'kv' ? itemRoutes(itemStore(service, node.clusterId)) : []),
    logRoute(service, (request) => refuseOtherCluster(node.clusterId, request)),
    watchRoute(service, (request) => refuseOtherCluster(node.clusterId, request)),
    get(PATHS.status, 'read', () => buildJsonResponse(200, statusOf(options))),
    get(PATHS.stats, 'read', async () => {
      await options.checkDisk?.();
      return buildJsonResponse(200, reportOf(options));
    }),
    get(PATHS.peer, 'read', (request) => peerAnswer(options, request)),
    get(PATHS.metrics, 'read', () => ({
      status: 200,
      contentType: METRICS_TYPE,
      body: metricsText(reportOf(options)),
    })),
    liveRoute(),
    get(PATHS.ready, null, () => readiness(service)),
  ];
}

function itemStore(service: RaftService, clusterId: string): ItemStore {
  return {
    command: async (request, command) => {
      const place = parseSessionHeaders(refuseOtherCluster(clusterId, request).headers);
      const options = {
        place,
        forwarded: false,
        caller: callerNameOf(request),
        lacksAdmin: lacksAdmin(request),
      };
      const { index, response } = await service
        .command(encodeUtf8(JSON.stringify(command)), options)
        .catch(fail);
      const answer = tryParseJsonBytes(response);
      const refusal = getField(getField(answer, 'error'), 'message');
      if (typeof refusal === 'string') throw new RaftError('bad-request', `Nothing was written: ${refusal}.`);
      return { index, answer };
    },
    query: async (request, query) => {
      const options = optionsOf(refuseOtherCluster(clusterId, request));
      return tryParseJsonBytes(
        await service.query(encodeUtf8(JSON.stringify(query)), consistencyOf(request), options),
      );
    },
  };
}

/** Succeeds whenever the process responds: a restart would not help a node that is still starting or has no leader. */
export function liveRoute(): Route {
  return get(PATHS.live, null, () => ({ status: 200, contentType: TEXT_TYPE, body: 'ok\n' }));
}

function get(
  path: string,
  role: Role | null,
  handle: (request: RouteRequest) => RouteResponse | Promise<RouteResponse>,
): Route {
  return { method: 'GET', path, role, bodyBytesMax: SMALL_BODY_BYTES_MAX, handle };
}

function handleCommand(service: RaftService, request: RouteRequest): Promise<RouteResponse> {
  if (request.body.length === 0) {
    throw new RaftError('bad-request', 'The command is empty.', {
      suggestions: ["Send its bytes as the body: curl --data-binary 'put greeting hello' URL/raft/command"],
    });
  }
  const place = parseSessionHeaders(request.headers);
  // It is not cancelled when the client leaves: it may be in the log already, and a signal for each takes time.
  const options = {
    place,
    forwarded: isForwarded(request),
    caller: callerNameOf(request),
    lacksAdmin: lacksAdmin(request),
  };
  return service.command(request.body, options).then(answerOf, fail);
}

function fail(error: unknown): never {
  throw toCommandClientError(error);
}

function answerOf({ index, term, response }: CommandResult): RouteResponse {
  const headers = { [HEADERS.index]: String(index), [HEADERS.term]: String(term) };
  return { status: 200, contentType: contentTypeOf(response), body: response, headers };
}

/** As `handleCommand`, but requires the session headers. */
async function handleSessionCommand(service: RaftService, request: RouteRequest): Promise<RouteResponse> {
  if (parseSessionHeaders(request.headers) !== undefined) return handleCommand(service, request);
  throw new RaftError('bad-request', 'The session headers of the command are missing.', {
    suggestions: [`Send a command without a session to ${PATHS.command}.`],
  });
}

async function handleQuery(service: RaftService, request: RouteRequest): Promise<RouteResponse> {
  const options = { ...optionsOf(request), isReadOnly: request.caller?.role === 'read' };
  const response = await service.query(request.body, consistencyOf(request), options);
  return { status: 200, contentType: contentTypeOf(response), body: response };
}

/** A forwarded request names its cluster: its address may belong to the leader of another cluster by now. */
function refuseOtherCluster<R extends Pick<RouteRequest, 'headers'>>(clusterId: string, request: R): R {
  const other = request.headers[HEADERS.clusterId];
  if (other === undefined || other === clusterId) return request;
  throw new RaftError(
    'configuration',
    `This node belongs to cluster ${clusterId}, but the request is for cluster ${String(other)}.`,
  );
}

function optionsOf(request: RouteRequest): RequestOptions {
  return { signal: request.signal, forwarded: isForwarded(request), lacksAdmin: lacksAdmin(request) };
}

function isForwarded(request: Pick<RouteRequest, 'headers'>): boolean {
  return request.headers[HEADERS.forwarded] !== undefined;
}

/** The client that sent a command. A node that forwards it says who that was. */
function callerNameOf(request: Pick<RouteRequest, 'headers' | 'caller'>): string | undefined {
  const { headers, caller } = request;
  if (caller?.role !== 'peer' || !isForwarded(request)) return caller?.name;
  const name = headers[HEADERS.caller];
  return typeof name === 'string' ? parseCallerHeader(name) : undefined;
}

/** Without TLS, there are no roles. The client behind a node that has not checked its role counts as a writer. */
function lacksAdmin(request: Pick<RouteRequest, 'headers' | 'caller'>): boolean {
  const { headers, caller } = request;
  if (caller?.role === 'peer') return isForwarded(request) && headers[HEADERS.roleChecked] === undefined;
  return caller !== undefined && !includesRole(caller.role, 'admin');
}

function consistencyOf(request: RouteRequest): Consistency {
  const wanted = request.query.get('consistency') ?? 'linearizable';
  if (wanted === 'linearizable' || wanted === 'stale') return wanted;
  throw new RaftError('bad-request', `Unknown consistency "${wanted}".`, {
    suggestions: ['Use linearizable (the default) or stale.'],
  });
}

async function readiness(service: RaftService): Promise<RouteResponse> {
  try {
    await service.ready({ timeoutMs: READY_TIMEOUT_MS });
    return { status: 200, contentType: TEXT_TYPE, body: 'ready\n' };
  } catch (error) {
    return buildErrorResponse(toRaftError(error), 503);
  }
}

function reportOf(options: UserRoutesOptions): NodeReport {
  const certificate = options.certificate?.();
  return {
    status: statusOf(options),
    stats: options.service.stats(),
    ...(certificate && { certificate }),
  };
}

async function peerAnswer(options: UserRoutesOptions, { query }: RouteRequest): Promise<RouteResponse> {
  const id = query.get('id') ?? '';
  const report = reportOf(options);
  // Behind a load balancer, the request for one member can reach this node.
  const isSelf = report.status.id === id;
  const answer = isSelf ? { type: 'report' as const, report } : await options.askPeer?.(id);
  if (answer === undefined) throw new RaftError('bad-request', `There is no member with the id "${id}".`);
  if (answer.type === 'report') return buildJsonResponse(200, answer);
  return buildJsonResponse(200, { type: answer.type, reason: answer.reason, denial: answer.denial });
}

function statusOf({ service, node }: UserRoutesOptions): NodeStatus {
  return { ...service.status(), ...node };
}

/** Go examines this many bytes. */
const SNIFFED_BYTES = 512;

/**
 * The content type that Go's server would detect: text, unless one of the first bytes is a control character that does
 * not occur in text. HTML and images are not detected, because no response here is for a browser.
 */
function contentTypeOf(bytes: Uint8Array): string {
  const length = Math.min(bytes.length, SNIFFED_BYTES);
  for (let i = 0; i < length; i++) if (isBinary(bytes[i] ?? 0)) return 'application/octet-stream';
  return TEXT_TYPE;
}

/** A "binary data byte" of the WHATWG MIME sniffing standard, which Go implements. */
function isBinary(byte: number): boolean {
  return byte <= 0x08 || byte === 0x0b || (byte >= 0x0e && byte <= 0x1a) || (byte >= 0x1c && byte <= 0x1f);
}
