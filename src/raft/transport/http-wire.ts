import type { Pool } from 'undici';
import { RaftError } from '../../lib/errors.ts';
import {
  MEMBERS_MAX,
  PEER_BODY_BYTES_MAX,
  PEER_REQUESTS_MAX,
  PEER_RESPONSE_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
} from '../../lib/limits.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import { type ExchangeResult, sendExchange } from '../../net/http/exchange.ts';
import { openPool } from '../../net/http/open-pool.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import {
  buildErrorResponse,
  createGetRoute,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_CONTENT_TYPE,
} from '../../net/http/route.ts';
import type { Request } from '../core/messages.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Hello } from '../ports.ts';
import { ADMISSION_PROBLEMS } from './admission.ts';
import { encodeHello, parseHelloHeader } from './hello-header.ts';
import {
  createEmptyResponse,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestType,
} from './message-json.ts';
import {
  BUSY_REPLY,
  LOST_REPLY,
  type Wire,
  type WireMessage,
  type WireMessageHandler,
  type WireReply,
  type WireTimeouts,
} from './wire.ts';

const REFUSAL_PREFIX = 'This node refuses messages from the sender: ';

/** Bounds the connection pools, because peers outside the configuration can announce any number of addresses. */
const POOLS_MAX = 2 * MEMBERS_MAX;

interface PeerPool {
  readonly pool: Pool;
  inFlightCount: number;
}

/**
 * Sends messages to peers over HTTP, in the JSON format of peterbourgon/raft. Each side sends its hello (its identity
 * and progress) in a header; a greeting, which carries only the hello, is a POST without a body. This class
 * does not support TLS: it would not check the responder's id against its certificate.
 */
export class HttpWire implements Wire {
  readonly #timeouts: WireTimeouts;
  readonly #pools = new Map<string, PeerPool>();
  #cachedHello: { readonly hello: Hello; readonly text: string } | undefined;

  constructor(timeouts: WireTimeouts) {
    this.#timeouts = timeouts;
  }

  send({ url }: PeerAddress, { hello, message }: WireMessage, onReply: (reply: WireReply) => void): void {
    const peerPool = url === undefined ? undefined : this.#getPool(url);
    if (peerPool === undefined || peerPool.inFlightCount >= PEER_REQUESTS_MAX) {
      setImmediate(() => onReply(peerPool === undefined ? LOST_REPLY : BUSY_REPLY));
      return;
    }
    peerPool.inFlightCount++;
    void sendExchange(peerPool.pool, {
      ...(message === null
        ? { method: 'POST', path: PATHS.greeting }
        : { method: 'POST', path: PATHS[message.type], body: encodeRequest(message) }),
      headers: { 'content-type': 'application/json', [HEADERS.hello]: this.#encodeHelloCached(hello) },
      timeoutMs: message === null ? this.#timeouts.peerSilenceMs : this.#timeouts.peerResponseMs,
      responseBytesMax: PEER_RESPONSE_BYTES_MAX,
    }).then((outcome) => {
      peerPool.inFlightCount--;
      onReply(parseReply(outcome, message));
    });
  }

  retain(addresses: readonly PeerAddress[]): void {
    const urls = new Set(addresses.map(({ url }) => url));
    for (const [url, { pool }] of this.#pools) {
      if (urls.has(url)) continue;
      this.#pools.delete(url);
      void pool.destroy();
    }
  }

  async stop(): Promise<void> {
    const peerPools = [...this.#pools.values()];
    this.#pools.clear();
    await Promise.all(peerPools.map(({ pool }) => pool.destroy()));
  }

  #getPool(url: string): PeerPool {
    const existing = this.#pools.get(url);
    if (existing !== undefined) return existing;
    // Retaining no addresses closes all pools.
    if (this.#pools.size >= POOLS_MAX) this.retain([]);
    const pool = openPool(url, PEER_REQUESTS_MAX, /* credentials */ undefined, {
      connectMs: this.#timeouts.peerSilenceMs,
    });
    const peerPool = { pool, inFlightCount: 0 };
    this.#pools.set(url, peerPool);
    return peerPool;
  }

  /** Caching pays, because the hello is sent with every message but changes only about once a second. */
  #encodeHelloCached(hello: Hello): string {
    if (this.#cachedHello?.hello !== hello) this.#cachedHello = { hello, text: encodeHello(hello) };
    return this.#cachedHello.text;
  }
}

function parseReply(outcome: ExchangeResult, message: Request | null): WireReply {
  if (outcome.type === 'failed') return LOST_REPLY;
  const { status, headers, body } = outcome;
  const hello = parseHelloHeader(headers);
  if (hello === undefined) return LOST_REPLY;
  const problem = ADMISSION_PROBLEMS.find((knownProblem) => knownProblem === headers[HEADERS.refused]);
  if (problem !== undefined) {
    const errorMessage = parseErrorBody(body)?.message ?? 'no reason given.';
    // Recover the reason by removing the prefix and the full stop that `buildFailureResponse` adds.
    return { type: 'refused', hello, problem, reason: errorMessage.replace(REFUSAL_PREFIX, '').slice(0, -1) };
  }
  if (status !== 200) return { type: 'lost', hello };
  const response = message === null ? null : decodeResponse(message.type, body);
  if (response === undefined) return { type: 'lost', hello };
  const clockText = String(headers[HEADERS.wallClock]);
  return { type: 'answered', hello, response, wallMs: /^\d{1,15}$/.test(clockText) ? Number(clockText) : undefined };
}

/** Creates the routes that peers call. */
export function createPeerRoutes(
  id: NodeId,
  receive: WireMessageHandler,
  timeoutMs: number,
  roster?: string,
): readonly Route[] {
  const createRpcRoute = (type: RequestType, bodyBytesMax: number): Route => ({
    method: 'POST',
    path: PATHS[type],
    role: 'peer',
    cost: { kind: 'control' },
    isForPeers: true,
    bodyBytesMax,
    handle: (request) => handleRpc(type, request, receive, timeoutMs),
  });
  return [
    createIdRoute(id, roster),
    {
      method: 'POST',
      path: PATHS.greeting,
      role: 'peer',
      cost: { kind: 'control' },
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: (request) =>
        deliverAndRespond({ ...parseSender(request), message: null }, receive, timeoutMs, () => buildIdResponse(id)),
    },
    createRpcRoute('requestVote', SMALL_BODY_BYTES_MAX),
    createRpcRoute('preVote', SMALL_BODY_BYTES_MAX),
    createRpcRoute('installSnapshot', PEER_BODY_BYTES_MAX),
    createRpcRoute('timeoutNow', SMALL_BODY_BYTES_MAX),
    createRpcRoute('appendEntries', PEER_BODY_BYTES_MAX),
  ];
}

/** Creates `GET /raft/id`, which returns the node's id to any client, as peterbourgon/raft does. */
export function createIdRoute(id: NodeId, roster?: string): Route {
  return createGetRoute(PATHS.id, null, { kind: 'control' }, () => buildIdResponse(id, roster));
}

/** The response must not be cached: another process may take over the address at any time. */
function buildIdResponse(id: NodeId, roster?: string): RouteResponse {
  const headers = { 'cache-control': 'no-store', ...(roster && { [HEADERS.bootstrapRoster]: roster }) };
  return { status: 200, contentType: TEXT_CONTENT_TYPE, body: id, headers };
}

function handleRpc(
  type: RequestType,
  request: RouteRequest,
  receive: WireMessageHandler,
  timeoutMs: number,
): RouteResponse | Promise<RouteResponse> {
  const sender = parseSender(request);
  const message = decodeRequest(type, request.body);
  if (message === undefined) return buildMalformedResponse(type);
  return deliverAndRespond({ ...sender, message }, receive, timeoutMs, (reply) => {
    const body = reply.response === null ? '' : encodeResponse(reply.response);
    return { status: 200, contentType: TEXT_CONTENT_TYPE, body };
  });
}

function parseSender({ headers, sender }: RouteRequest): Pick<WireMessage, 'hello' | 'certifiedId'> {
  const hello = parseHelloHeader(headers);
  if (hello !== undefined) return { hello, certifiedId: sender.caller?.name };
  throw new RaftError(
    'configuration',
    `Only nodes of this cluster may send this. The header ${HEADERS.hello} is missing.`,
  );
}

/**
 * Passes a message to the node and converts its reply to an HTTP response. It responds with an error after
 * `timeoutMs`, because the node may drop the request or stop; the sender then treats the request as lost.
 */
function deliverAndRespond(
  wireMessage: WireMessage,
  receive: WireMessageHandler,
  timeoutMs: number,
  toResponse: (reply: Extract<WireReply, { type: 'answered' }>) => RouteResponse,
): Promise<RouteResponse> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      resolve(buildErrorResponse(new RaftError('too-many', `This node did not answer within ${timeoutMs} ms.`)));
    }, timeoutMs).unref();
    receive(wireMessage, (reply) => {
      clearTimeout(timer);
      resolve(addPeerHeaders(reply, reply.type === 'answered' ? toResponse(reply) : buildFailureResponse(reply)));
    });
  });
}

function buildFailureResponse(reply: Exclude<WireReply, { type: 'answered' }>): RouteResponse {
  if (reply.type === 'lost')
    return buildErrorResponse(new RaftError('stopping', 'This node is not ready for messages.'));
  const response = buildErrorResponse(new RaftError('configuration', `${REFUSAL_PREFIX}${reply.reason}.`));
  return { ...response, headers: { [HEADERS.refused]: reply.problem } };
}

function addPeerHeaders(reply: WireReply, response: RouteResponse): RouteResponse {
  if (reply.hello === undefined) return response;
  const clock = reply.type === 'answered' && reply.wallMs !== undefined && { [HEADERS.wallClock]: `${reply.wallMs}` };
  return { ...response, headers: { ...response.headers, [HEADERS.hello]: encodeHello(reply.hello), ...clock } };
}

/**
 * Builds the response to a malformed request: 400, with an empty RPC response of the matching type. The second line
 * feed and the header imitate Go's `http.Error`, as in peterbourgon/raft.
 */
function buildMalformedResponse(type: RequestType): RouteResponse {
  const body = `${encodeResponse(createEmptyResponse(type)).toString('latin1')}\n`;
  return { status: 400, contentType: TEXT_CONTENT_TYPE, body, headers: { 'x-content-type-options': 'nosniff' } };
}
