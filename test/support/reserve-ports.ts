import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { isPortFree, PORT_MAX } from '../../src/operate/local/free-ports.ts';

/** Above Linux's ephemeral ports, and above those of `--base-port 0`, which does not know about reservations. */
const PORT_MIN = 61_000;

const ATTEMPTS_MAX = 10_000;

/** For a local cluster and the nodes that a test adds, each of which takes the next port. */
const PORTS_PER_CLUSTER = 12;

/**
 * Finds free ports that no other test reserves, even while their nodes are down. A client that retries such a node would
 * otherwise reach another test's. The reservation is the UDP port of the same number, held until this worker exits.
 */
export async function reservePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await reserveRange(1));
  return ports;
}

/** Returns a value for `--base-port`. With 0, another test can take the port of a node that is down or starts slowly. */
export async function reserveBasePort(): Promise<string> {
  return String(await reserveRange(PORTS_PER_CLUSTER));
}

/** Returns the first of `length` consecutive ports. */
async function reserveRange(length: number): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const first = randomInt(PORT_MIN, PORT_MAX - length + 2);
    const ports = Array.from({ length }, (_, offset) => first + offset);
    // Reserve first: `isPortFree` briefly listens, which could keep another test's node from starting.
    const sockets = await Promise.all(ports.map(tryReserve));
    if (!sockets.includes(undefined) && !(await Promise.all(ports.map(isPortFree))).includes(false)) return first;
    for (const socket of sockets) socket?.close();
  }
  throw new Error('No port is left to reserve');
}

function tryReserve(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(undefined)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(socket));
  });
}
