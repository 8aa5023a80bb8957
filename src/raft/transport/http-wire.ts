import type { Pool } from 'undici';
import { RaftError } from '../../lib/errors.ts';
import {
  MEMBERS_MAX,
  PEER_BODY_BYTES_MAX,
  PEER_REQUESTS_MAX,
  PEER_RESPONSE_BYTES_MAX,
  PEER_TIMEOUT_MS,
  SMALL_BODY_BYTES_MAX,
} from '../../lib/limits.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import { type ExchangeResult, sendExchange } from '../../net/http/exchange.ts';
import { openPool } from '../../net/http/open-pool.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import {
  buildErrorResponse,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_TYPE,
} from '../../net/http/route.ts';
import type { Request } from '../core/messages.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerAddress } from '../model/configuration.ts';
import type { Hello } from '../ports.ts';
import { PROBLEMS } from './admission.ts';
import type { RefuseFirstRelease } from './first-release.ts';
import { encodeHello, helloIn } from './hello-header.ts';
import {
  decodeRequest,
  decodeResponse,
  emptyResponse,
  encodeRequest,
  encodeResponse,
  type RequestType,
} from './message-json.ts';
import type { Parcel, Reply, Wire } from './wire.ts';

const LOST: Reply = { type: 'lost', hello: undefined };

/** The start of the error message for a refused request. */
const REFUSED_BECAUSE = 'This node refuses messages from the sender: ';

/** Unknown senders name their own addresses. When there are too many, all connections are closed. */
const LINKS_MAX = 2 * MEMBERS_MAX;

/** The connection pool for one address. */
interface Link {
  readonly pool: Pool;
  requests: number;
}

/**
 * Sends parcels over HTTP, in the JSON format of peterbourgon/raft. A greeting is a POST without a body.
 * Each side sends its hello in a header. Not for TLS: what answers is not compared with its certificate.
 */
export class HttpWire implements Wire {
  readonly #links = new Map<string, Link>();
  #helloHeader: { readonly hello: Hello; readonly text: string } | undefined;

  send({ url }: PeerAddress, { hello, message }: Parcel, answered: (reply: Reply) => void): void {
    const link = url === undefined ? undefined : this.#linkTo(url);
    if (link === undefined || link.requests >= PEER_REQUESTS_MAX) {
      setImmediate(() => answered(LOST));
      return;
    }
    link.requests++;
    void sendExchange(link.pool, {
      ...(message === null
        ? { method: 'POST', path: PATHS.greeting }
        : { method: 'POST', path: PATHS[message.type], body: encodeRequest(message) }),
      headers: { 'content-type': 'application/json', [HEADERS.hello]: this.#encode(hello) },
      timeoutMs: PEER_TIMEOUT_MS,
      responseBytesMax: PEER_RESPONSE_BYTES_MAX,
    }).then((outcome) => {
      link.requests--;
      answered(replyIn(outcome, message));
    });
  }

  retain(addresses: readonly PeerAddress[]): void {
    const urls = new Set(addresses.map(({ url }) => url));
    for (const [url, { pool }] of this.#links) {
      if (urls.has(url)) continue;
      this.#links.delete(url);
      void pool.destroy();
    }
  }

  async stop(): Promise<void> {
    const links = [...this.#links.values()];
    this.#links.clear();
    await Promise.all(links.map(({ pool }) => pool.destroy()));
  }

  #linkTo(url: string): Link {
    const known = this.#links.get(url);
    if (known !== undefined) return known;
    if (this.#links.size >= LINKS_MAX) this.retain([]);
    const pool = openPool(url, PEER_REQUESTS_MAX, undefined);
    const link = { pool, requests: 0 };
    this.#links.set(url, link);
    return link;
  }

  /** The hello is sent with every message but changes about once a second, so its encoding is cached. */
  #encode(hello: Hello): string {
    if (this.#helloHeader?.hello !== hello) this.#helloHeader = { hello, text: encodeHello(hello) };
    return this.#helloHeader.text;
  }
}

function replyIn(outcome: ExchangeResult, message: Request | null): Reply {
  if (outcome.type === 'failed') return LOST;
  const { status, headers, body } = outcome;
  const hello = helloIn(headers);
  if (hello === undefined) return LOST;
  const problem = PROBLEMS.find((each) => each === headers[HEADERS.refused]);
  if (problem !== undefined) {
    const sentence = parseErrorBody(body)?.message ?? 'no reason given.';
    return { type: 'refused', hello, problem, reason: sentence.replace(REFUSED_BECAUSE, '').slice(0, -1) };
  }
  if (status !== 200) return { type: 'lost', hello };
  const response = message === null ? null : decodeResponse(message.type, body);
  return response === undefined ? { type: 'lost', hello } : { type: 'answered', hello, response };
}

/** Handles a parcel from another node. */
export type Receive = (parcel: Parcel, reply: (reply: Reply) => void) => void;

/** The routes for requests of other nodes. */
export function peerRoutes(
  id: NodeId,
  receive: Receive,
  refuse: RefuseFirstRelease = () => undefined,
): readonly Route[] {
  const rpc = (type: RequestType, bodyBytesMax: number): Route => ({
    method: 'POST',
    path: PATHS[type],
    role: 'peer',
    isForPeers: true,
    bodyBytesMax,
    handle: (request) => refuse(request) ?? takeRequest(type, request, receive),
  });
  return [
    idRoute(id),
    {
      method: 'POST',
      path: PATHS.greeting,
      role: 'peer',
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: (request) => answerOf({ ...senderOf(request), message: null }, receive, () => idAnswer(id)),
    },
    rpc('requestVote', SMALL_BODY_BYTES_MAX),
    rpc('preVote', SMALL_BODY_BYTES_MAX),
    rpc('installSnapshot', PEER_BODY_BYTES_MAX),
    rpc('timeoutNow', SMALL_BODY_BYTES_MAX),
    rpc('appendEntries', PEER_BODY_BYTES_MAX),
  ];
}

/** Returns the node's id to any client, as peterbourgon/raft does. */
export function idRoute(id: NodeId): Route {
  return {
    method: 'GET',
    path: PATHS.id,
    role: null,
    bodyBytesMax: SMALL_BODY_BYTES_MAX,
    handle: () => idAnswer(id),
  };
}

/** Another process may take over the address at any time, so the response must not be cached. */
function idAnswer(id: NodeId): RouteResponse {
  return { status: 200, contentType: TEXT_TYPE, body: id, headers: { 'cache-control': 'no-store' } };
}

function takeRequest(
  type: RequestType,
  request: RouteRequest,
  receive: Receive,
): RouteResponse | Promise<RouteResponse> {
  const sender = senderOf(request);
  const message = decodeRequest(type, request.body);
  if (message === undefined) return malformed(type);
  return answerOf({ ...sender, message }, receive, (reply) => {
    const body = reply.response === null ? '' : encodeResponse(reply.response);
    return { status: 200, contentType: TEXT_TYPE, body };
  });
}

function senderOf({ headers, caller }: RouteRequest): Pick<Parcel, 'hello' | 'certifiedId'> {
  const hello = helloIn(headers);
  if (hello !== undefined) return { hello, certifiedId: caller?.name };
  throw new RaftError(
    'configuration',
    `Only nodes of this cluster may send this. The header ${HEADERS.hello} is missing.`,
  );
}

/** The node may drop a request or stop, and then never respond. The sender treats the request as lost. */
function answerOf(
  parcel: Parcel,
  receive: Receive,
  answered: (reply: Extract<Reply, { type: 'answered' }>) => RouteResponse,
): Promise<RouteResponse> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(buildErrorResponse(NO_ANSWER)), PEER_TIMEOUT_MS);
    receive(parcel, (reply) => {
      clearTimeout(timer);
      resolve(withHello(reply.hello, reply.type === 'answered' ? answered(reply) : refusal(reply)));
    });
  });
}

const NO_ANSWER = new RaftError('too-many', `This node did not answer within ${PEER_TIMEOUT_MS} ms.`);

function refusal(reply: Exclude<Reply, { type: 'answered' }>): RouteResponse {
  if (reply.type === 'lost')
    return buildErrorResponse(new RaftError('stopping', 'This node is not ready for messages.'));
  const answer = buildErrorResponse(new RaftError('configuration', `${REFUSED_BECAUSE}${reply.reason}.`));
  return { ...answer, headers: { [HEADERS.refused]: reply.problem } };
}

function withHello(hello: Hello | undefined, answer: RouteResponse): RouteResponse {
  if (hello === undefined) return answer;
  return { ...answer, headers: { ...answer.headers, [HEADERS.hello]: encodeHello(hello) } };
}

/**
 * The response to a malformed request: 400 with an empty response of the same type. The second line feed and the header
 * are those of Go's `http.Error`, as in peterbourgon/raft.
 */
function malformed(type: RequestType): RouteResponse {
  const body = `${encodeResponse(emptyResponse(type)).toString('latin1')}\n`;
  return { status: 400, contentType: TEXT_TYPE, body, headers: { 'x-content-type-options': 'nosniff' } };
}
