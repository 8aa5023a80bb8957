import type { ServerResponse } from 'node:http';
import type { RouteStream } from './route.ts';

/** How to treat a client that reads nothing for `timeoutMs`. */
export interface SlowClientPolicy {
  readonly timeoutMs: number;
  disconnect(): void;
}

/**
 * Sends a streamed response with backpressure: at most one chunk waits outside the socket's buffer. Resolves when all
 * chunks are sent or the connection has closed. The connection is not reused, so a closing server need not wait for
 * it to become idle.
 */
export async function sendResponseStream(
  response: ServerResponse,
  { status, contentType, chunks }: RouteStream,
  headers: Readonly<Record<string, string>>,
  slowClient: SlowClientPolicy,
): Promise<void> {
  const closed = new Promise<void>((resolve) => response.once('close', resolve));
  response.writeHead(status, {
    'content-type': contentType,
    connection: 'close',
    // Otherwise nginx would buffer 4 KiB before passing anything on.
    'x-accel-buffering': 'no',
    ...headers,
  });
  // Tell the client at once that its request was accepted, even if the first chunk is slow to come.
  response.flushHeaders();
  for await (const chunk of chunks) {
    if (response.destroyed) return;
    if (response.write(chunk)) continue;
    // The timeout applies only while the client has unread data. The stream itself may pause indefinitely.
    response.setTimeout(slowClient.timeoutMs, slowClient.disconnect);
    await Promise.race([closed, waitForDrain(response)]);
    response.setTimeout(0);
    response.off('timeout', slowClient.disconnect);
  }
}

function waitForDrain(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => response.once('drain', resolve));
}
