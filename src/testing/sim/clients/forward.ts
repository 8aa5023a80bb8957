import { HttpForward } from '../../../client/forward.ts';
import { requirePresent } from '../../../lib/assert.ts';
import { concatBytes, EMPTY_BYTES, toBytes } from '../../../lib/bytes.ts';
import { toRaftError } from '../../../lib/errors.ts';
import type { ExchangeRequest, ExchangeResult } from '../../../net/http/exchange.ts';
import {
  type AnyRoute,
  buildErrorResponse,
  type RouteResponse,
  type RouteStream,
} from '../../../net/http/route.ts';
import { createClientRoutes } from '../../../node/routes/routes.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import type { Clock, Forwarder } from '../../../raft/ports.ts';
import type { Server } from '../../../raft/server.ts';
import type { SendPacket } from '../world/streams.ts';

export interface ForwardParts {
  readonly clusterId: string;
  /** The address and the clock of the node that forwards. */
  readonly from: string;
  readonly clock: Clock;
  readonly carry: SendPacket;
  findMemberUrl(id: NodeId): string | undefined;
  serverAt(url: string): Server | undefined;
}

const NEVER = new AbortController().signal;

const routesOf = new WeakMap<Server, readonly AnyRoute[]>();

/** The production code that forwards requests, and the routes that take them. Only the bytes of HTTP are left out. */
export function simulatedForward(parts: ForwardParts): Forwarder {
  return new HttpForward({
    ...parts,
    credentials: undefined,
    exchange: (url, request) => exchange(parts, url, request),
  });
}

function exchange(
  { clusterId, from, clock, carry, serverAt }: ForwardParts,
  to: string,
  request: ExchangeRequest,
): Promise<ExchangeResult> {
  return new Promise((resolve) => {
    const end = (result: ExchangeResult): void => {
      cancelTimer();
      request.signal?.removeEventListener('abort', giveUp);
      resolve(result);
    };
    const giveUp = () => end({ type: 'failed', sent: true, cause: 'time', reason: 'no response' });
    const cancelTimer = clock.after(request.timeoutMs, giveUp);
    request.signal?.addEventListener('abort', giveUp);
    carry(from, to, request.body?.length ?? 0, async () => {
      const server = serverAt(to);
      const result: ExchangeResult = server?.isRunning
        ? await serve(server, clusterId, request)
        : { type: 'failed', sent: false, cause: 'connection', reason: 'connection refused' };
      if (serverAt(to) === server) carry(to, from, 0, () => end(result));
    });
  });
}

async function serve(service: Server, clusterId: string, request: ExchangeRequest): Promise<ExchangeResult> {
  const node = { clusterId, incarnation: '', version: '', pid: 0, machine: 'simulated' };
  const routes = routesOf.get(service) ?? createClientRoutes({ service, node });
  routesOf.set(service, routes);
  const route = requirePresent(
    routes.find(({ path }) => path === request.path),
    request.path,
  );
  const response = await handle(route, request).catch((error: unknown) =>
    buildErrorResponse(toRaftError(error)),
  );
  const { status } = response;
  if ('body' in response)
    return { type: 'answered', status, headers: response.headers ?? {}, body: toBytes(response.body) };
  const chunks: Uint8Array[] = [];
  for await (const chunk of response.chunks) chunks.push(toBytes(chunk));
  return { type: 'answered', status, headers: {}, body: concatBytes(chunks) };
}

async function handle(
  route: AnyRoute,
  { headers, body = EMPTY_BYTES }: ExchangeRequest,
): Promise<RouteResponse | RouteStream> {
  if ('handle' in route)
    return await route.handle({
      headers,
      caller: undefined,
      signal: new AbortController().signal,
      body,
      query: new URLSearchParams(),
      headersOnly: false,
    });
  const chunks = (async function* () {
    yield body;
  })();
  return route.handleStream({ headers, caller: undefined, signal: NEVER, chunks });
}
