import { type IncomingMessage, request as openRequest } from 'node:http';
import { TextDecoder } from 'node:util';
import { concatBytes } from '../../lib/bytes.ts';
import { RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import type { HttpAgents } from '../../net/http/agents.ts';
import { describeTlsError } from '../../net/http/tls-problem.ts';
import { OtherClusterError } from './other-cluster-error.ts';
import { createTlsConnectError } from './response-outcome.ts';

export interface StreamOptions {
  readonly server: string;
  readonly path: string;
  readonly headersTimeoutMs: number;
  /** The stream fails if its reader waits this long for data, in milliseconds. */
  readonly idleTimeoutMs: number;
  readonly signal?: AbortSignal;
}

export interface StreamResponse {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  /** Reads the complete body. Meant for error responses. */
  readBody(): Promise<Uint8Array>;
  /** Yields the lines of the body as they arrive. Throws if the connection breaks or is idle for too long. */
  readLines(): AsyncIterable<string>;
  /** Yields the bytes of the body as they arrive. Throws if the connection breaks or is idle for too long. */
  readChunks(): AsyncIterable<Uint8Array>;
  close(): void;
}

/** Sends a GET request, and resolves when the response headers arrive. */
export function openStream(agents: HttpAgents, options: StreamOptions): Promise<StreamResponse> {
  const { server, path, headersTimeoutMs, idleTimeoutMs, signal } = options;
  return new Promise((resolve, reject) => {
    const agent = agents.findAgent(server);
    if (agent === undefined) throw createTlsConnectError(server, { reason: 'it needs a certificate' });
    const request = openRequest(`${server}${path}`, { agent, headers: agents.expectedCluster?.headers, signal });
    const timer = setTimeout(() => request.destroy(createIdleTimeoutError(headersTimeoutMs)), headersTimeoutMs);
    // `on`, not `once`: a destroyed request may emit another error, which would crash the process without a listener.
    request.on('error', (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      const tlsProblem = describeTlsError(error);
      reject(
        tlsProblem === undefined ? error : createTlsConnectError(server, { reason: tlsProblem, code: error.code }),
      );
    });
    request.once('response', (response) => {
      clearTimeout(timer);
      const otherClusterId = agents.expectedCluster?.findOtherClusterId(response.headers);
      if (otherClusterId !== undefined) {
        request.destroy();
        return reject(new OtherClusterError(server, `it belongs to cluster ${otherClusterId}`));
      }
      // The read methods report errors. This listener only prevents a crash while nobody is reading.
      response.on('error', () => {});
      resolve({
        status: response.statusCode ?? 0,
        headers: response.headers,
        readBody: () => bufferBody(response, idleTimeoutMs),
        readLines: () => streamLines(response, idleTimeoutMs),
        readChunks: () => streamChunks(response, idleTimeoutMs),
        close: () => response.destroy(),
      });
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
