import { createSocket } from 'node:dgram';
import { findFreePorts } from '../../src/operate/local/free-ports.ts';

/**
 * Finds free ports that no other test reserves, even while their nodes are down. A client that retries such a node would
 * otherwise reach another test's. The reservation is the UDP port of the same number, held until this worker exits.
 */
export async function reservePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count)
    for (const port of await findFreePorts(count - ports.length)) if (await tryReserve(port)) ports.push(port);
  return ports;
}

function tryReserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(false)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true));
  });
}
