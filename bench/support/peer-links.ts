/** Proxies between the nodes, which can impair all links of one node. */
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import type { Node } from './compared-cluster.ts';

interface LinkFault {
  readonly node: Node;
  /** In each direction. */
  readonly delayMs?: number;
  readonly packetBytesMax?: number;
}

export class PeerLinks implements Disposable {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #fault: LinkFault | undefined;

  /** Returns the address of a new proxy for `url`. */
  async to(url: string): Promise<string> {
    const { protocol, port } = new URL(url);
    const server = createServer({ noDelay: true }, (caller) => {
      const callee = connect({ host: '127.0.0.1', port: Number(port), noDelay: true });
      let isAffected: boolean | undefined;
      const findFault = (): LinkFault | undefined => {
        if (this.#fault === undefined) return undefined;
        isAffected ??= this.#fault.node.peerUrl === url || isOpenedBy(this.#fault.node, caller);
        return isAffected ? this.#fault : undefined;
      };
      this.#forward(caller, callee, findFault);
      this.#forward(callee, caller, findFault);
    });
    this.#servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `${protocol}//127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Also affects the connections that are already open. Call it only once. */
  impair(fault: LinkFault): Disposable {
    this.#fault = fault;
    return {
      [Symbol.dispose]: () => {
        this.#fault = undefined;
      },
    };
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(from: Socket, to: Socket, findFault: () => LinkFault | undefined): void {
    let isStalled = false;
    const transmit = (size: number, deliver: () => void): void => {
      const { delayMs, packetBytesMax = Infinity } = findFault() ?? {};
      // TCP delivers in order, so a packet that is always lost also blocks everything after it.
      isStalled ||= size > packetBytesMax;
      if (isStalled) return;
      if (delayMs === undefined) deliver();
      else setTimeout(deliver, delayMs);
    };
    this.#sockets.add(from);
    from.on('data', (bytes) => transmit(bytes.length, () => to.write(bytes)));
    from.on('error', () => {});
    from.once('close', () => transmit(0, () => to.end()));
  }
}

/** All nodes connect from 127.0.0.1, so only the owner of the other end tells them apart. */
function isOpenedBy({ pid }: Node, { remotePort = 0, localPort = 0 }: Socket): boolean {
  const addresses = [remotePort, localPort].map((port) => `0100007F:${port.toString(16).padStart(4, '0')}`).join(' ');
  const inode = new RegExp(`${addresses}(?: +\\S+){6} +(\\d+)`, 'i').exec(readFileSync('/proc/net/tcp', 'utf8'))?.[1];
  return readdirSync(`/proc/${pid}/fd`).some((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`) === `socket:[${inode}]`;
    } catch {
      // The node has closed this descriptor since it was listed.
      return false;
    }
  });
}
