import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { isPortFree, PORT_MAX } from '../../src/operate/local/free-ports.ts';

/** Above Linux's ephemeral ports, and above those of `--base-port 0`, which does not know about reservations. */
const PORT_MIN = 61_000;

const ATTEMPTS_MAX = 10_000;

/**
 * Finds free ports that no other test reserves, even while their nodes are down. A client that retries such a node would
 * otherwise reach another test's. The reservation is the UDP port of the same number, held until this worker exits.
 */
export async function reservePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  for (let attempts = 0; ports.length < count; attempts++) {
    if (attempts === ATTEMPTS_MAX) throw new Error('No port is left to reserve');
    const port = randomInt(PORT_MIN, PORT_MAX + 1);
    // Reserve first: `isPortFree` briefly listens, which could keep another test's node from starting.
    if ((await tryReserve(port)) && (await isPortFree(port))) ports.push(port);
  }
  return ports;
}

function tryReserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(false)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(true));
  });
}
