import { afterEach } from 'vitest';
import { HttpServer, type HttpServerOptions } from '../../src/net/http/http-server.ts';
import {
  buildJsonResponse,
  type FastPathRoute,
  type Route,
  type RouteRequest,
  type RouteResponse,
} from '../../src/net/http/route.ts';
import { RawClient } from './raw-client.ts';

export const BODY_BYTES_MAX = 1_000;

/**
 * HTTP servers with the paths `/post` and `/get`, and clients for them. They end after each test. `frequent` says whether
 * simple requests to `/post` are served without `node:http`.
 */
export function postServers(frequent: Partial<Pick<FastPathRoute, 'isFrequent'>>) {
  const servers: HttpServer[] = [];
  const clients: RawClient[] = [];

  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    await Promise.all(servers.splice(0).map((server) => server.close(0)));
  });

  /** A server whose paths answer with what `handle` gives: the length of the body unless told otherwise. */
  async function start(handle: Route['handle'] = bodyLength, options: Partial<HttpServerOptions> = {}) {
    const server = new HttpServer({ routes: [], headers: {}, ...options });
    const route: Route = {
      method: 'POST',
      path: '/post',
      role: null,
      cost: { kind: 'control' },
      bodyBytesMax: BODY_BYTES_MAX,
      handle: async (request) => await handle(request),
    };
    const get: Route = { ...route, method: 'GET', path: '/get' };
    server.serve([{ ...route, ...frequent }, get], { 'x-node': 'one' });
    servers.push(server);
    const { port } = await server.listen({ port: 0 });
    return { server, port, url: `http://127.0.0.1:${port}` };
  }

  function connect(port: number, options?: { readonly allowHalfOpen: boolean }): RawClient {
    const client = new RawClient(port, options);
    clients.push(client);
    return client;
  }

  const post = (url: string, body: string) => fetch(`${url}/post`, { method: 'POST', body });

  return { start, connect, post, servers, clients };
}

export function bodyLength(request: RouteRequest): RouteResponse {
  return { ...buildJsonResponse(200, null), body: String(request.body.length) };
}
