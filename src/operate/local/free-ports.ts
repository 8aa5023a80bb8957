import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import { createListenError } from '../../net/http/listen-error.ts';

const HOST = '127.0.0.1';
export const PORT_MAX = 65_535;

/** Avoids ephemeral ports, which an outgoing connection could take while a node is stopped. `end` is exclusive. */
const PORT_RANGE = { start: 10_240, end: 32_768 } as const;

/** Whether a loopback port is currently free. Throws on any listen error other than `EADDRINUSE`. */
export function isPortFree(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(false);
      else reject(createListenError(error, HOST, port));
    });
    server.listen({ port, host: HOST, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

export async function findFreePorts(count: number): Promise<readonly number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(PORT_RANGE.start, PORT_RANGE.end);
    if (await isPortFree(port)) ports.add(port);
  }
  return [...ports];
}
