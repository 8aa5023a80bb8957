import { type IncomingMessage, request as openRequest } from 'node:http';
import { TextDecoder } from 'node:util';
import { concatBytes } from '../lib/bytes.ts';
import { RESPONSE_BYTES_MAX } from '../lib/limits.ts';
import type { HttpAgents } from '../net/http/agents.ts';
import { describeTlsError } from '../net/http/tls-problem.ts';
import { OtherClusterError } from './other-cluster-error.ts';
import { notTrusted } from './response-outcome.ts';

/** A request for a stream of lines. */
export interface StreamCall {
  readonly server: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The response must begin within this time, in milliseconds. */
  readonly answerMs: number;
  /** The stream fails if nothing arrives for this long while its reader waits, in milliseconds. */
  readonly silenceMs: number;
  readonly signal?: AbortSignal;
}

export interface StreamResponse {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  /** The whole body, for an error response. */
  body(): Promise<Uint8Array>;
  /** The lines of the body as they arrive. Throws if the connection breaks or is silent for too long. */
  lines(): AsyncIterable<string>;
  /** The body as it arrives. Throws as `lines`. */
  chunks(): AsyncIterable<Uint8Array>;
  close(): void;
}

/** Resolves when the response begins. Rejects if it does not begin in time. */
export function openStream(agents: HttpAgents, call: StreamCall): Promise<StreamResponse> {
  const { server, path, headers, answerMs, silenceMs, signal } = call;
  return new Promise((resolve, reject) => {
    const agent = agents.findAgent(server);
    if (agent === undefined) throw notTrusted(server, { reason: 'it needs a certificate' });
    const request = openRequest(`${server}${path}`, {
      agent,
      method: 'GET',
      headers: { ...headers, ...agents.cluster?.headers },
      signal,
    });
    const timer = setTimeout(() => request.destroy(silence(answerMs)), answerMs);
    // Keep this listener: a destroyed request may still emit an error.
    request.on('error', (error: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      const problem = describeTlsError(error);
      reject(problem === undefined ? error : notTrusted(server, { reason: problem, code: error.code }));
    });
    request.once('response', (response) => {
      clearTimeout(timer);
      const other = agents.cluster?.findOtherClusterId(response.headers);
      if (other !== undefined) {
        request.destroy();
        return reject(new OtherClusterError(server, `it belongs to the cluster ${other}`));
      }
      // The reader of the body receives its errors. Without this listener, an error before or after that would end the
      // process.
      response.on('error', () => {});
      resolve({
        status: response.statusCode ?? 0,
        headers: response.headers,
        body: () => bodyOf(response, silenceMs),
        lines: () => linesOf(response, silenceMs),
        chunks: () => chunksOf(response, silenceMs),
        close: () => response.destroy(),
      });
    });
    request.end();
  });
}

async function bodyOf(response: IncomingMessage, silenceMs: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of chunksOf(response, silenceMs)) {
    length += chunk.length;
    if (length > RESPONSE_BYTES_MAX) throw tooLong();
    chunks.push(chunk);
  }
  return concatBytes(chunks);
}

async function* linesOf(response: IncomingMessage, silenceMs: number): AsyncGenerator<string, void> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  let parts: string[] = [];
  let length = 0;
  for await (const chunk of chunksOf(response, silenceMs)) {
    const [first = '', ...rest] = decoder.decode(chunk, { stream: true }).split('\n');
    parts.push(first);
    length += first.length;
    for (const next of rest) {
      yield parts.join('');
      parts = [next];
      length = next.length;
    }
    if (length > RESPONSE_BYTES_MAX) throw tooLong();
  }
}

/** The timeout covers only the wait for the server, not the time that the reader needs for each chunk. */
async function* chunksOf(response: IncomingMessage, silenceMs: number): AsyncGenerator<Uint8Array, void> {
  const chunks: AsyncIterator<Uint8Array> = response[Symbol.asyncIterator]();
  try {
    for (;;) {
      const timer = setTimeout(() => response.destroy(silence(silenceMs)), silenceMs);
      const chunk = await chunks.next().finally(() => clearTimeout(timer));
      if (chunk.done === true) return;
      yield chunk.value;
    }
  } finally {
    response.destroy();
  }
}

function silence(ms: number): Error {
  return new Error(`nothing arrived for ${ms} ms`);
}

function tooLong(): Error {
  return new Error(`a line of the response is longer than ${RESPONSE_BYTES_MAX} bytes`);
}
