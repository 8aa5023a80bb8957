import { onTestFinished } from 'vitest';
import { sendHttpRequest } from '../../src/client/transport/http-request.ts';
import { decodeUtf8 } from '../../src/lib/bytes.ts';
import { HttpAgents } from '../../src/net/http/agents.ts';
import { HttpServer } from '../../src/net/http/http-server.ts';
import { buildJsonResponse, createGetRoute } from '../../src/net/http/route.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';

/** Starts a server that responds with the caller, and returns its URL. Only `/checked` accepts scoped callers. */
export async function startCallerServer(nodeFile: string): Promise<string> {
  const route = createGetRoute('/unchecked', 'read', { kind: 'control' }, ({ sender }) =>
    buildJsonResponse(200, sender.caller),
  );
  const server = new HttpServer({
    routes: [route, { ...route, path: '/checked', checksScope: true }],
    headers: {},
    tls: { credentials: new Credentials([nodeFile]), acceptsPlain: false },
  });
  onTestFinished(() => server.close(0));
  return `https://127.0.0.1:${(await server.listen({ port: 0 })).port}`;
}

export async function fetchJsonAs(url: string, path: string, files: string[], token?: string): Promise<unknown> {
  const agents = new HttpAgents({}, new Credentials(files));
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const answer = await sendHttpRequest(agents, url, {
    method: 'GET',
    path,
    headers,
    timeoutMs: 60_000,
    responseBytesMax: 100_000,
  });
  agents.destroy();
  return answer.type === 'answered' ? JSON.parse(decodeUtf8(answer.body)) : answer;
}
