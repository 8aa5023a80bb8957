import { type ClientRequest, type IncomingMessage, request as openRequest } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { concatBytes } from '../lib/bytes.ts';
import { RESPONSE_BYTES_MAX } from '../lib/limits.ts';
import type { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import type { ExchangeRequest, ExchangeResult, FailureCause } from '../net/http/exchange.ts';
import { describeTlsError } from '../net/http/tls-problem.ts';

/**
 * Sends one request with `node:http`, and resolves when it is answered or has failed. The command line uses this
 * instead of undici, which takes longer to load than most commands run.
 */
export function httpCall(
  agents: Pick<HttpAgents, 'findAgent' | 'cluster'>,
  server: string,
  call: ExchangeRequest,
): Promise<ExchangeResult> {
  const { method, headers, body } = call;
  const agent = agents.findAgent(server);
  if (agent === undefined) return Promise.resolve(NO_CERTIFICATE);
  let request: ClientRequest;
  try {
    request = openRequest(`${server}${call.path}`, {
      agent,
      method,
      headers: { ...withLength(headers, body), ...agents.cluster?.headers },
    });
  } catch (error) {
    // Another node may have returned an invalid address.
    return Promise.resolve({ type: 'failed', sent: false, cause: 'connection', reason: String(error) });
  }
  return perform(request, call, agents.cluster);
}

const NO_CERTIFICATE: ExchangeResult = {
  type: 'failed',
  sent: false,
  cause: 'certificate',
  reason: 'an https address needs a certificate (--tls FILE or RAFT_TLS)',
};

function perform(
  request: ClientRequest,
  call: ExchangeRequest,
  cluster: ExpectedCluster | undefined,
): Promise<ExchangeResult> {
  return new Promise((resolve) => {
    let sent = false;
    // Only a name has to be looked up.
    let missing: 'address' | 'connection' | 'answer' = isIP(request.host) === 0 ? 'address' : 'connection';
    const { body, signal } = call;
    const end = (outcome: ExchangeResult): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      resolve(outcome);
    };
    const fail = (cause: FailureCause, reason: string, code?: string): void => {
      end({ type: 'failed', sent, cause, reason, code, missing });
      request.destroy();
    };
    const onAbort = (): void => fail('cancelled', 'the request was cancelled');
    const timer = setTimeout(
      () => fail('time', `there was no answer within ${Math.round(call.timeoutMs)} ms`),
      call.timeoutMs,
    );
    signal?.addEventListener('abort', onAbort, { once: true });
    request.once('socket', (socket) => {
      if (socket.connecting) {
        socket.once('lookup', () => (missing = 'connection'));
        socket.once('connect', () => (missing = 'answer'));
      } else missing = 'answer';
      whenConnected(socket, () => (sent = true));
    });
    // Keep this listener: a destroyed request may still emit an error.
    request.on('error', (error: NodeJS.ErrnoException) => {
      // Without a route, connecting fails so soon that the socket looks like one that was kept open.
      if (error.syscall === 'connect') sent = false;
      const problem = sent ? undefined : describeTlsError(error);
      fail(problem === undefined ? 'connection' : 'certificate', problem ?? reasonOf(error), codeOf(error));
    });
    request.once('response', (response) => {
      const other = cluster?.findOtherClusterId(response.headers);
      if (other === undefined) return collect(response, call.responseBytesMax, end, fail);
      sent = false;
      fail('cluster', `it belongs to the cluster ${other}`);
    });
    request.end(body);
    if (signal?.aborted === true) onAbort();
  });
}

function withLength(headers: Readonly<Record<string, string>>, body: Uint8Array | undefined) {
  return body === undefined ? headers : { ...headers, 'content-length': String(body.length) };
}

/** Calls `connected` at once for a connection that was kept open. */
function whenConnected(socket: Socket, connected: () => void): void {
  // The request is sent after the handshake.
  if (socket.connecting) socket.once('encrypted' in socket ? 'secureConnect' : 'connect', connected);
  else connected();
}

function collect(
  response: IncomingMessage,
  bytesMax: number,
  end: (outcome: ExchangeResult) => void,
  fail: (cause: FailureCause, reason: string) => void,
): void {
  const chunks: Uint8Array[] = [];
  let length = 0;
  response.on('data', (chunk: Uint8Array) => {
    length += chunk.length;
    if (length <= bytesMax) chunks.push(chunk);
    else fail('too-long', `the response is longer than ${bytesMax} bytes`);
  });
  response.once('end', () => {
    end({
      type: 'answered',
      status: response.statusCode ?? 0,
      headers: response.headers,
      body: concatBytes(chunks),
    });
  });
  response.on('error', (error) => fail('connection', reasonOf(error)));
}

/** The code of an answer that is not HTTP/1, but begins as HTTP/2 does: that of a server for gRPC only. */
export const ONLY_HTTP2 = 'HPE_HTTP2';

function codeOf(error: NodeJS.ErrnoException & { readonly rawPacket?: Uint8Array }): string | undefined {
  // Three bytes of length, then the type of a frame with settings, which a server sends first.
  const isSettings = error.rawPacket?.[0] === 0 && error.rawPacket[3] === 4;
  return error.code?.startsWith('HPE_') && isSettings ? ONLY_HTTP2 : error.code;
}

/** If a host has several addresses and all refuse, the message of Node's error is empty, but its code is not. */
function reasonOf(error: NodeJS.ErrnoException): string {
  return error.message === '' ? (error.code ?? 'the connection failed') : error.message;
}

export interface PostRequest {
  readonly path: string;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
  readonly headers?: Readonly<Record<string, string>>;
}

/** `httpCall` for a client's request with a body. */
export function post(
  agents: HttpAgents,
  server: string,
  { headers, ...request }: PostRequest,
  { signal }: { readonly signal?: AbortSignal | undefined },
): Promise<ExchangeResult> {
  return httpCall(agents, server, {
    ...request,
    method: 'POST',
    headers: { 'content-type': 'application/octet-stream', ...headers },
    responseBytesMax: RESPONSE_BYTES_MAX,
    ...(signal === undefined ? {} : { signal }),
  });
}
