import { STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { RaftError } from '../../lib/errors.ts';
import { endConnection } from './end-connection.ts';
import { errorResponse, type RouteResponse } from './route.ts';

/**
 * Answers errors of the HTTP parser, for which there is no request and so no route: data that is not HTTP, headers that
 * are too large, a client that is too slow. Closes the connection in every case.
 */
export function answerClientError(error: Error, socket: Duplex): void {
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  const { status, sentence } = explain(codeOf(error));
  endWith(socket, errorResponse(new RaftError('bad-request', sentence), status));
}

/** The error of `node:http` for a client that is too slow. */
export function requestTimeout(): Error {
  return Object.assign(new Error('The request did not arrive in time.'), {
    code: 'ERR_HTTP_REQUEST_TIMEOUT',
  });
}

/** Answers a connection that is not served at all. */
export function refuseConnection(socket: Duplex, error: RaftError): void {
  socket.on('error', () => socket.destroy());
  endWith(socket, errorResponse(error));
}

/** Answers CONNECT, for which there is no response object either. A node is not a proxy. */
export function refuseTunnel(socket: Duplex): void {
  refuseConnection(socket, new RaftError('method-not-allowed', 'CONNECT is not supported.'));
}

/** Writes a response without `node:http`, and closes the connection. */
function endWith(socket: Duplex, { status, contentType, body: text }: RouteResponse): void {
  const body = Buffer.from(text);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
    `Content-Type: ${contentType}`,
    `Content-Length: ${body.length}`,
    'Connection: close',
  ].join('\r\n');
  socket.write(Buffer.concat([Buffer.from(`${head}\r\n\r\n`), body]));
  endConnection(socket);
}

function explain(code: string): { readonly status: number; readonly sentence: string } {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return { status: 408, sentence: 'The request did not arrive in time.' };
    case 'HPE_HEADER_OVERFLOW':
      return { status: 431, sentence: 'The headers of the request are too large.' };
    default:
      return { status: 400, sentence: 'This is not an HTTP request.' };
  }
}

function codeOf(error: Error): string {
  return 'code' in error && typeof error.code === 'string' ? error.code : '';
}
