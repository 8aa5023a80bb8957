import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';

/** Captures a connection's endpoints, its local port, its remote port and the size of its send queue, in hexadecimal. */
const ROW_PATTERN = /: (\w+:(\w+) \w+:(\w+)) \w+ (\w+):/g;

type FindQueuedBytes = (socket: Pick<Socket, 'localPort' | 'remotePort'>) => number | undefined;

/** Reads how many unacknowledged bytes the kernel holds for each TCP connection. Only Linux reports that. */
export async function readSendQueues(): Promise<FindQueuedBytes> {
  const readTable = (name: string) => readFile(`/proc/self/net/${name}`, 'latin1').catch(() => '');
  return parseSendQueues((await readTable('tcp')) + (await readTable('tcp6')));
}

export function parseSendQueues(table: string): FindQueuedBytes {
  // The kernel writes the table a page at a time, and can repeat a row if connections open in between.
  const rowsByEndpoints = new Map(Array.from(table.matchAll(ROW_PATTERN), (row) => [row[1], row]));
  const bytesByPorts = new Map<string, number>();
  for (const [, , localPort, remotePort, bytes] of rowsByEndpoints.values()) {
    // Two hosts rarely connect from the same port. Both then get the sum.
    const ports = `${Number(`0x${localPort}`)} ${Number(`0x${remotePort}`)}`;
    bytesByPorts.set(ports, (bytesByPorts.get(ports) ?? 0) + Number(`0x${bytes}`));
  }
  return ({ localPort, remotePort }) => bytesByPorts.get(`${localPort} ${remotePort}`);
}
