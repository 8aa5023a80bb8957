import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/** Captures a connection's local port, its remote port and the size of its send queue, in hexadecimal. */
const ROW_PATTERN = /: \w+:(\w+) \w+:(\w+) \w+ (\w+):/g;

/** Reads how many unacknowledged bytes the kernel holds for each TCP connection. Only Linux reports that. */
export async function readSendQueues(): Promise<(socket: Socket) => number | undefined> {
  const bytesByPorts = new Map<string, number>();
  for (const name of ['tcp', 'tcp6']) {
    const table = await readFile(`/proc/self/net/${name}`, 'latin1').catch(() => '');
    for (const [, localPort, remotePort, bytes] of table.matchAll(ROW_PATTERN)) {
      // Two hosts rarely connect from the same port. Both then get the sum.
      const ports = `${Number(`0x${localPort}`)} ${Number(`0x${remotePort}`)}`;
      bytesByPorts.set(ports, (bytesByPorts.get(ports) ?? 0) + Number(`0x${bytes}`));
    }
  }
  return ({ localPort, remotePort }) => bytesByPorts.get(`${localPort} ${remotePort}`);
}
