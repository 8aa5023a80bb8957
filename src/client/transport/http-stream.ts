import type { IncomingMessage } from 'node:http';
import { TextDecoder } from 'node:util';
import { onAbort } from '../../lib/abort.ts';
import { concatBytes, EMPTY_BYTES } from '../../lib/bytes.ts';
import { RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import type { HttpAgents } from '../../net/http/agents.ts';
import { openRequest } from '../../net/http/open-request.ts';
import { describeTlsError, getErrorCode } from '../../net/http/tls-problem.ts';
import { sendUnverified } from './http-request.ts';
import { createExchangeError, createTlsConnectError, parseNodeError } from './response-outcome.ts';
import { verifyResponse } from './verify-response.ts';

export interface StreamOptions {
  readonly server: string;
  readonly path: string;
  readonly headersTimeoutMs: number;
  /** The stream fails if its reader waits this long for data, in milliseconds. */
  readonly idleTimeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface StreamResponse {
  readonly headers: IncomingMessage['headers'];
  /** Yields the lines of the body as they arrive. Throws if the connection breaks or is idle for too long. */
  readLines(): AsyncIterable<string>;
  /** Yields the bytes of the body as they arrive. Throws if the connection breaks or is idle for too long. */
  readChunks(): AsyncIterable<Uint8Array>;
  /** Returns the whole body. Also throws if it is longer than `RESPONSE_BYTES_MAX`. */
  readBody(): Promise<Uint8Array>;
  close(): void;
}

/**
 * Sends a GET request, and resolves when a node of the cluster accepts it. Throws a `RaftError` for any other response,
 * and for a TLS failure.
 */
export async function openStream(agents: HttpAgents, options: StreamOptions): Promise<StreamResponse> {
  const { server, idleTimeoutMs } = options;
  const deadlineMs = performance.now() + options.headersTimeoutMs;
  const request = { ...options, getRemainingMs: () => deadlineMs - performance.now() };
  const response = await requestHeaders(agents, options);
  const { statusCode: status = 0, headers } = response;
  const body = status === 200 ? EMPTY_BYTES : await bufferBody(response, idleTimeoutMs);
  const exchange = await verifyResponse(
    agents.expectedCluster?.id,
    request,
    { type: 'answered', status, headers, body },
    (probe) => sendUnverified(agents, server, probe),
  );
  if (exchange.type === 'failed') {
    response.destroy();
    throw createExchangeError(server, exchange);
  }
  if (status !== 200) throw parseNodeError(body);
  return {
    headers,
    readLines: () => streamLines(response, idleTimeoutMs),
    readChunks: () => streamChunks(response, idleTimeoutMs),
    readBody: () => bufferBody(response, idleTimeoutMs),
    close: () => response.destroy(),
  };
}

function requestHeaders(agents: HttpAgents, options: StreamOptions): Promise<IncomingMessage> {
  const { server, path, headersTimeoutMs, signal } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const agent = agents.findAgent(server);
    if (agent === undefined) throw createTlsConnectError(server, { reason: 'it needs a certificate' });
    const headers = { ...agents.expectedCluster?.headers, ...options.headers };
    const request = openRequest(`${server}${path}`, { agent, headers });
    // Node's `signal` option destroys the request. A complete response then releases the socket, whose error is uncaught.
    let stream: { destroy(error: Error): void } = request;
    const unsubscribe = onAbort(signal, () => stream.destroy(new Error('the request was cancelled')));
    request.once('close', unsubscribe);
    const timer = setTimeout(() => request.destroy(createIdleTimeoutError(headersTimeoutMs)), headersTimeoutMs);
    // `on`, not `once`: a destroyed request may emit another error, which would crash the process without a listener.
    request.on('error', (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      const tlsProblem = describeTlsError(error);
      reject(
        tlsProblem === undefined
          ? error
          : createTlsConnectError(server, { reason: tlsProblem, code: getErrorCode(error) }),
      );
    });
    request.once('response', (response) => {
      clearTimeout(timer);
      // The read methods report errors. This listener only prevents a crash while nobody is reading.
      response.on('error', () => {});
      stream = response;
      resolve(response);
    });
    request.end();
  });
}

async function bufferBody(response: IncomingMessage, idleTimeoutMs: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of streamChunks(response, idleTimeoutMs)) {
    length += chunk.length;
    if (length > RESPONSE_BYTES_MAX) throw createTooLongError('the response');
    chunks.push(chunk);
  }
  return concatBytes(chunks);
}

async function* streamLines(response: IncomingMessage, idleTimeoutMs: number): AsyncGenerator<string, void> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  let lineFragments: string[] = [];
  let lineLength = 0;
  for await (const chunk of streamChunks(response, idleTimeoutMs)) {
    const [currentLinePart = '', ...laterLines] = decoder.decode(chunk, { stream: true }).split('\n');
    lineFragments.push(currentLinePart);
    lineLength += currentLinePart.length;
    for (const nextLineStart of laterLines) {
      yield lineFragments.join('');
      lineFragments = [nextLineStart];
      lineLength = nextLineStart.length;
    }
    if (lineLength > RESPONSE_BYTES_MAX) throw createTooLongError('a line of the response');
  }
}

/** The idle timeout covers only the wait for the server, not the time that the reader spends on each chunk. */
async function* streamChunks(response: IncomingMessage, idleTimeoutMs: number): AsyncGenerator<Uint8Array, void> {
  const chunks: AsyncIterator<Uint8Array> = response[Symbol.asyncIterator]();
  try {
    for (;;) {
      const timer = setTimeout(() => response.destroy(createIdleTimeoutError(idleTimeoutMs)), idleTimeoutMs);
      const chunk = await chunks.next().finally(() => clearTimeout(timer));
      if (chunk.done === true) return;
      yield chunk.value;
    }
  } finally {
    response.destroy();
  }
}

function createIdleTimeoutError(timeoutMs: number): Error {
  return new Error(`no data was received for ${timeoutMs} ms`);
}

function createTooLongError(subject: string): Error {
  return new Error(`${subject} is longer than ${RESPONSE_BYTES_MAX} bytes`);
}
