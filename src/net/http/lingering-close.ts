import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { REFUSED_BODY_TIMEOUT_MS } from '../../lib/limits.ts';

/**
 * Half-closes a connection once everything is sent, then discards further input for a limited time. Closing a socket
 * with unread input makes TCP reset the connection, and the client would lose its last responses.
 */
export function closeWithLinger(socket: Duplex): void {
  socket.end();
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), REFUSED_BODY_TIMEOUT_MS);
  socket.once('close', () => clearTimeout(timer));
}

/**
 * Discards, for a limited time, the rest of the body of a request that already has its response. Resolves when the
 * response can safely be ended. Ending it earlier could make `node:http` close the connection with input unread, and
 * the resulting TCP reset would lose the response.
 */
export async function discardUnreadBody(request: IncomingMessage): Promise<void> {
  if (request.complete || request.destroyed) return;
  await new Promise<void>((resolve) => {
    const timer = setTimeout(() => request.socket.destroy(), REFUSED_BODY_TIMEOUT_MS);
    request.once('end', resolve).once('close', () => {
      clearTimeout(timer);
      resolve();
    });
    request.resume();
  });
}
