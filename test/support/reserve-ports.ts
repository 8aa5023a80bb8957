import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { isPortFree, PORT_MAX } from '../../src/operate/local/free-ports.ts';
import { eventually } from './eventually.ts';

/** Above Linux's ephemeral ports, and above those of `--base-port 0`, which does not know about reservations. */
const PORT_MIN = 61_000;

const ATTEMPTS_MAX = 10_000;

/** Other tests may be ahead in the queue for a fixed port. */
const FIXED_PORT_WAIT_MS = 240_000;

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

/** Waits until no other test uses these ports, which recorded data dictates, and reserves them until it is disposed. */
export async function reserveFixedPorts(ports: readonly number[]): Promise<Disposable> {
  const sockets = await eventually(`the ports ${ports} are free`, () => tryReserveAll(ports), FIXED_PORT_WAIT_MS);
  return { [Symbol.dispose]: () => closeAll(sockets) };
}

/** Returns the first of `length` consecutive ports. */
async function reserveRange(length: number): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const first = randomInt(PORT_MIN, PORT_MAX - length + 2);
    if ((await tryReserveAll(Array.from({ length }, (_, offset) => first + offset))) !== undefined) return first;
  }
  throw new Error('No port is left to reserve');
}

async function tryReserveAll(ports: readonly number[]): Promise<readonly Socket[] | undefined> {
  const sockets: Socket[] = [];
  // Two tests that want the same ports take them in the same order, so one of them gets all.
  for (const port of ports.toSorted((a, b) => a - b)) {
    const socket = await tryReserve(port);
    if (socket === undefined) break;
    sockets.push(socket);
  }
  // Reserve first: `isPortFree` briefly listens, which could keep another test's node from starting.
  if (sockets.length === ports.length && !(await Promise.all(ports.map(isPortFree))).includes(false)) return sockets;
  closeAll(sockets);
  return undefined;
}

function closeAll(sockets: readonly Socket[]): void {
  for (const socket of sockets) socket.close();
}

function tryReserve(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4').unref();
    socket.once('error', () => socket.close(() => resolve(undefined)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(socket));
  });
}
