import type { ServerResponse } from 'node:http';
import type { RouteStream } from './route.ts';

/** What to do with a client that reads nothing for `timeoutMs`. */
export interface SlowClient {
  readonly timeoutMs: number;
  cutOff(): void;
}

/**
 * Sends the chunks of a stream as they come, but no faster than the client reads: at most one chunk waits outside the
 * socket's buffer. Resolves when all chunks are sent or the connection has ended. The connection is not reused, so a
 * closing server need not wait for it to become idle.
 */
export async function sendStream(
  response: ServerResponse,
  { status, contentType, chunks }: RouteStream,
  headers: Readonly<Record<string, string>>,
  slow: SlowClient,
): Promise<void> {
  const gone = new Promise<void>((resolve) => response.once('close', resolve));
  response.writeHead(status, {
    'content-type': contentType,
    connection: 'close',
    // Otherwise nginx would collect 4 KiB before it passes on anything.
    'x-accel-buffering': 'no',
    ...headers,
  });
  // The client learns at once that its request was accepted, even if the first chunk takes long.
  response.flushHeaders();
  for await (const chunk of chunks) {
    if (response.destroyed) return;
    if (response.write(chunk)) continue;
    // The timeout applies only while the client has something to read. The stream itself may pause for any time.
    response.setTimeout(slow.timeoutMs, slow.cutOff);
    await Promise.race([gone, drained(response)]);
    response.setTimeout(0);
    response.off('timeout', slow.cutOff);
  }
}

function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => response.once('drain', resolve));
}
