import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { REFUSED_BODY_TIMEOUT_MS } from '../../lib/limits.ts';

/**
 * Closes a connection when everything is sent. For a while, it discards what the client still sends: unread data would
 * reset the connection, and the client would lose its last responses.
 */
export function endConnection(socket: Duplex): void {
  socket.end();
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), REFUSED_BODY_TIMEOUT_MS);
  socket.once('close', () => clearTimeout(timer));
}

/**
 * Reads and discards what a client still sends of a request that is already answered, for a limited time. Resolves when
 * the response can be ended: `node:http` may close the connection then, and with unread bytes, that would reset it, and
 * the client would lose the response.
 */
export async function discardRest(request: IncomingMessage): Promise<void> {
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
