import type { ClientRequest, IncomingMessage } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { onAbort } from '../../lib/abort.ts';
import { concatBytes } from '../../lib/bytes.ts';
import { RESPONSE_BYTES_MAX, STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import type { HttpAgents } from '../../net/http/agents.ts';
import type { ExchangeRequest, ExchangeResult, FailureCause } from '../../net/http/exchange.ts';
import { openRequest } from '../../net/http/open-request.ts';
import { describeConnectionError } from '../../net/http/tls-problem.ts';
import { verifyResponse } from './verify-response.ts';

type Agents = Pick<HttpAgents, 'findAgent' | 'expectedCluster'>;

interface HttpRequest extends ExchangeRequest {
  /** Whether the process may exit while the request waits for its answer. */
  readonly isBackground?: boolean;
}

/** Sends one request with `node:http`. The CLI avoids undici, because loading it takes longer than most commands. */
export async function sendHttpRequest(agents: Agents, server: string, options: HttpRequest): Promise<ExchangeResult> {
  const send = (request: ExchangeRequest) => sendUnverified(agents, server, request);
  if (agents.expectedCluster === undefined) return await send(options);
  const deadlineMs = performance.now() + options.timeoutMs;
  const request = { ...options, getRemainingMs: () => deadlineMs - performance.now() };
  return await verifyResponse(agents.expectedCluster.id, request, await send(options), send);
}

/** Like `sendHttpRequest`, but returns the response of any program. */
export function sendUnverified(agents: Agents, server: string, options: HttpRequest): Promise<ExchangeResult> {
  const { method, headers, body } = options;
  const agent = agents.findAgent(server);
  if (agent === undefined) return Promise.resolve(NO_CERTIFICATE_FAILURE);
  if (options.signal?.aborted === true) return Promise.resolve(CANCELLED_FAILURE);
  let request: ClientRequest;
  try {
    request = openRequest(`${server}${options.path}`, {
      agent,
      method,
      headers: { ...addContentLength(headers, body), ...agents.expectedCluster?.headers },
    });
  } catch (error) {
    // The URL may be invalid, because it can come from another node's response. OpenSSL may refuse our own key.
    return Promise.resolve({ type: 'failed', sent: false, ...describeConnectionError(error as Error, false) });
  }
  return sendAndAwaitResponse(request, options);
}

const CANCELLED_FAILURE = {
  type: 'failed',
  sent: false,
  cause: 'cancelled',
  reason: 'the request was cancelled',
} as const;

const NO_CERTIFICATE_FAILURE: ExchangeResult = {
  type: 'failed',
  sent: false,
  cause: 'certificate',
  reason: 'an https address needs a certificate (--tls FILE or RAFT_TLS; in a program, the option tls)',
};

function sendAndAwaitResponse(request: ClientRequest, options: HttpRequest): Promise<ExchangeResult> {
  return new Promise((resolve) => {
    // Whether the server may have received the request.
    let sent = false;
    // The step that the request is waiting for. `address` is the DNS lookup, which an IP address does not need.
    let waitingFor: 'address' | 'connection' | 'answer' = isIP(request.host) === 0 ? 'address' : 'connection';
    const { body, signal } = options;
    const settle = (outcome: ExchangeResult): void => {
      clearTimeout(timer);
      unsubscribe();
      resolve(outcome);
    };
    const fail = (cause: FailureCause, reason: string, code?: string): void => {
      settle({ type: 'failed', sent, cause, reason, code, waitingFor });
      request.destroy();
    };
    const timer = setTimeout(
      () => fail('time', `the request timed out after ${Math.round(options.timeoutMs)} ms`),
      options.timeoutMs,
    );
    const unsubscribe = onAbort(signal, () => fail('cancelled', CANCELLED_FAILURE.reason));
    request.once('socket', (socket) => {
      if (options.isBackground) {
        timer.unref();
        socket.unref();
        // A TCP handshake keeps the process alive in spite of `unref`.
        setTimeout(() => socket.connecting && fail('time', 'connecting timed out'), STATUS_TIMEOUT_MS).unref();
      }
      if (socket.connecting) {
        socket.once('lookup', () => (waitingFor = 'connection'));
        socket.once('connect', () => (waitingFor = 'answer'));
      } else waitingFor = 'answer';
      callWhenConnected(socket, () => (sent = true));
    });
    // `on`, not `once`: a destroyed request may emit another error, which would crash the process without a listener.
    request.on('error', (error: NodeJS.ErrnoException) => {
      // If there is no route to the host, `connect` fails before the `socket` event. The socket then looks like a
      // reused keep-alive connection, so `sent` was set by mistake.
      if (error.syscall === 'connect') sent = false;
      const { cause, reason, code } = describeConnectionError(error, sent);
      fail(cause, reason, isHttp2Response(error) ? HTTP2_ONLY_CODE : code);
    });
    request.once('response', (response) => readResponseBody(response, options.responseBytesMax, settle, fail));
    request.end(body);
  });
}

function addContentLength(headers: Readonly<Record<string, string>>, body: Uint8Array | undefined) {
  return body === undefined ? headers : { ...headers, 'content-length': String(body.length) };
}

/** Calls `callback` when the socket is connected: immediately for a reused keep-alive connection. */
function callWhenConnected(socket: Socket, callback: () => void): void {
  // With TLS, the request is sent only after the handshake.
  if (socket.connecting) socket.once('encrypted' in socket ? 'secureConnect' : 'connect', callback);
  else callback();
}

function readResponseBody(
  response: IncomingMessage,
  bytesMax: number,
  settle: (outcome: ExchangeResult) => void,
  fail: (cause: FailureCause, reason: string) => void,
): void {
  const chunks: Uint8Array[] = [];
  let receivedBytes = 0;
  response.on('data', (chunk: Uint8Array) => {
    receivedBytes += chunk.length;
    if (receivedBytes <= bytesMax) chunks.push(chunk);
    else fail('too-long', `the response is longer than ${bytesMax} bytes`);
  });
  response.once('end', () => {
    settle({
      type: 'answered',
      status: response.statusCode ?? 0,
      headers: response.headers,
      body: concatBytes(chunks),
    });
  });
  response.on('error', (error) => fail('connection', describeConnectionError(error, true).reason));
}

/** The failure code for a server that responds with HTTP/2 instead of HTTP/1, as a gRPC-only server does. */
export const HTTP2_ONLY_CODE = 'HPE_HTTP2';

function isHttp2Response(error: NodeJS.ErrnoException & { readonly rawPacket?: Uint8Array }): boolean {
  // An HTTP/2 server first sends a SETTINGS frame: three bytes of length, then frame type 4. Node's HTTP/1 parser
  // rejects it with an `HPE_` code.
  const isSettingsFrame = error.rawPacket?.[0] === 0 && error.rawPacket[3] === 4;
  return isSettingsFrame && error.code?.startsWith('HPE_') === true;
}

export interface PostRequest {
  readonly path: string;
  readonly body: Uint8Array;
  readonly timeoutMs: number;
  /** An earlier timeout, unless the node is only busy: see `LeaderWatchdog`. */
  readonly silenceMs?: number | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default: `RESPONSE_BYTES_MAX`. */
  readonly responseBytesMax?: number;
}

export function postToServer(
  agents: HttpAgents,
  server: string,
  { headers, ...request }: PostRequest,
  { signal }: { readonly signal?: AbortSignal | undefined },
): Promise<ExchangeResult> {
  return sendHttpRequest(agents, server, {
    responseBytesMax: RESPONSE_BYTES_MAX,
    ...request,
    method: 'POST',
    headers: { 'content-type': 'application/octet-stream', ...headers },
    signal,
  });
}
