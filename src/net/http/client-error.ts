// Error responses written directly to a socket, for cases in which `node:http` provides no response object.

import { STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { closeWithLinger } from './lingering-close.ts';
import { buildErrorResponse, type RouteResponse } from './route.ts';

/** Responds to a `clientError` of `node:http` (not HTTP, oversized headers, too slow), and closes the connection. */
export function respondToClientError(error: Error, socket: Duplex): void {
  if (!socket.writable) {
    socket.destroy();
    return;
  }
  const { status, message } = describeClientError(getSystemErrorCode(error));
  respondAndClose(socket, buildErrorResponse(new RaftError('bad-request', message), status));
}

/** Creates the error that `node:http` raises for a client that is too slow. */
export function createRequestTimeoutError(): Error {
  return Object.assign(new Error('The request did not arrive in time.'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
}

/** Sends an error response on a connection that will not be served, and closes it. */
export function refuseConnection(socket: Duplex, error: RaftError): void {
  socket.on('error', () => socket.destroy());
  respondAndClose(socket, buildErrorResponse(error));
}

/** Rejects a CONNECT request: a node is not a proxy. */
export function refuseConnectRequest(socket: Duplex): void {
  refuseConnection(socket, new RaftError('method-not-allowed', 'CONNECT is not supported.'));
}

function respondAndClose(socket: Duplex, { status, contentType, body: text }: RouteResponse): void {
  const body = Buffer.from(text);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
    `Content-Type: ${contentType}`,
    `Content-Length: ${body.length}`,
    'Connection: close',
  ].join('\r\n');
  socket.write(Buffer.concat([Buffer.from(`${head}\r\n\r\n`), body]));
  closeWithLinger(socket);
}

function describeClientError(code: string | undefined): { readonly status: number; readonly message: string } {
  switch (code) {
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return { status: 408, message: 'The request did not arrive in time.' };
    case 'HPE_HEADER_OVERFLOW':
      return { status: 431, message: 'The headers of the request are too large.' };
    default:
      return { status: 400, message: 'This is not an HTTP request.' };
  }
}
