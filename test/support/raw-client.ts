import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** A TCP connection that says what no HTTP client would. */
export class RawClient {
  readonly #socket: Socket;
  #received = '';
  readonly closed: Promise<void>;

  /** `allowHalfOpen`: it can still send when the server has closed the connection, as if it had not heard of that yet. */
  constructor(port: number, { allowHalfOpen = false } = {}) {
    this.#socket = connect({ port, host: '127.0.0.1', allowHalfOpen });
    this.#socket.setEncoding('latin1');
    this.#socket.on('data', (text: string) => {
      this.#received += text;
    });
    this.#socket.on('error', () => {});
    this.closed = new Promise((resolve) => this.#socket.once('close', () => resolve()));
  }

  send(text: string): void {
    this.#socket.write(text, 'latin1');
  }

  /** As `send`, and resolves when the system has taken all of it, or the connection has ended. */
  async sendAll(text: string): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.write(text, 'latin1', () => resolve()));
  }

  /** Ends its side, and still listens. */
  end(text = ''): void {
    this.#socket.end(text, 'latin1');
  }

  /** Resolves when the server has ended its side. */
  async untilEnded(): Promise<void> {
    if (!this.#socket.readableEnded) await once(this.#socket, 'end');
  }

  /** Takes nothing of what the server says until `resume`. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  /** All that the server has said until it ended the connection. */
  async untilClosed(): Promise<string> {
    await this.closed;
    return this.#received;
  }

  /** What the server has said once that contains `text`. */
  async until(text: string): Promise<string> {
    while (!this.#received.includes(text)) {
      await new Promise((resolve, reject) => {
        this.#socket.once('data', resolve);
        this.#socket.once('close', () => reject(new Error(`closed after: ${this.#received}`)));
      });
    }
    return this.#received;
  }

  /** Breaks the connection. `destroy` looks to the server as if the client had ended its side. */
  reset(): void {
    this.#socket.resetAndDestroy();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Returns the status of a request to a loopback port with the given `Host` header, which `fetch` cannot set. */
export async function fetchStatusForHost(port: number, host: string, target = 'GET /raft/status'): Promise<number> {
  const client = new RawClient(port);
  client.send(`${target} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  const response = await client.until('\r\n').finally(() => client.destroy());
  return Number(response.split(' ')[1]);
}
