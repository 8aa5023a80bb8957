// A cluster as seen from a laptop: one port-forward or balancer leads to it, and its advertised addresses do not.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { RealCluster } from './real-cluster.ts';
import { reservePorts } from './reserve-ports.ts';
import type { AtEnd } from './temporary-directory.ts';

/** What the laptop finds at the advertised addresses. A cluster stands for its first node. */
export type Obstacle = 'refused' | 'unresolvable' | 'black hole' | RealCluster;

export interface OneAddress {
  readonly url: string;
  /** `--server`, and `--tls` with the role `admin` if the cluster uses TLS. */
  readonly flags: readonly string[];
  /** A process with these variables cannot reach the advertised addresses. */
  readonly env: Readonly<Record<string, string>>;
}

/** Opens a TCP proxy that passes each connection to the next of `targets`. */
export async function openOneAddress(
  cluster: RealCluster,
  targets: readonly { readonly url: string }[],
  obstacle: Obstacle = 'refused',
  atEnd: AtEnd = onTestFinished,
): Promise<OneAddress> {
  let connectionCount = 0;
  const port = await listen(atEnd, (client) => {
    const node = connect({ port: getPort(targets[connectionCount++ % targets.length]), host: HOST, noDelay: true });
    node.on('error', () => client.destroy());
    client.once('close', () => node.destroy());
    client.pipe(node).pipe(client);
  });
  const { credentials, nodes } = cluster;
  const url = `${credentials === undefined ? 'http' : 'https'}://${HOST}:${port}`;
  const detour = await openDetour(obstacle, atEnd);
  return {
    url,
    flags: ['--server', url, ...(credentials === undefined ? [] : ['--tls', credentials.files.join(',')])],
    env: {
      NODE_OPTIONS: `--import=${new URL('laptop.mjs', import.meta.url)}`,
      LAPTOP_DETOURS: JSON.stringify(Object.fromEntries(nodes.map((node) => [getPort(node), detour]))),
    },
  };
}

const HOST = '127.0.0.1';

async function openDetour(obstacle: Obstacle, atEnd: AtEnd): Promise<number | string | undefined> {
  if (obstacle === 'unresolvable') return obstacle;
  if (obstacle === 'refused') return (await reservePorts(1))[0];
  return obstacle === 'black hole' ? await listen(atEnd, (socket) => socket.resume()) : getPort(obstacle.nodes[0]);
}

function getPort(node: { readonly url: string } | undefined): number {
  return Number(new URL(node?.url ?? '').port);
}

async function listen(atEnd: AtEnd, handle: (socket: Socket) => void): Promise<number> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.add(socket);
    handle(socket.on('error', () => {}).once('close', () => sockets.delete(socket)));
  });
  await once(server.listen(0, HOST), 'listening');
  atEnd(async () => {
    for (const socket of sockets) socket.destroy();
    await once(server.close(), 'close');
  });
  return (server.address() as AddressInfo).port;
}
