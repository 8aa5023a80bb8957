import { once } from 'node:events';
import { createConnection, createServer, type Server, type Socket } from 'node:net';

/** Addresses behind which others are: what goes through them arrives later, as if the machines were apart. */
export class Distance {
  readonly #delayMs: number;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  constructor(roundTripMs: number) {
    this.#delayMs = roundTripMs / 2;
  }

  /** The address that leads to `url` from far away. */
  async to(url: string): Promise<string> {
    const { port } = new URL(url);
    const server = createServer({ noDelay: true }, (near) => {
      const far = createConnection({ port: Number(port), host: '127.0.0.1', noDelay: true });
      this.#pass(near, far);
      this.#pass(far, near);
    });
    this.#servers.push(server.listen(0, '127.0.0.1'));
    await once(server, 'listening');
    const address = server.address();
    return `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}`;
  }

  end(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #pass(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.on('data', (bytes) => setTimeout(() => to.writable && to.write(bytes), this.#delayMs));
    from.on('error', () => {});
    from.once('close', () => {
      this.#sockets.delete(from);
      setTimeout(() => to.destroy(), this.#delayMs);
    });
  }
}
