import { connect, type Socket } from 'node:net';
import { connect as connectSecurely } from 'node:tls';
import type { RaftError } from '../../lib/errors.ts';
import { REQUEST_TIMEOUT_MS } from '../../lib/limits.ts';
import { parseErrorBody } from '../../net/http/error-body.ts';
import type { Credentials } from '../../net/tls/credentials.ts';

/**
 * One HTTP connection for a benchmark, with one request in flight at a time. It writes HTTP to a raw socket, because
 * an HTTP client would use as much CPU time as the cluster under test.
 */
export class LoadConnection {
  readonly #socket: Socket;
  readonly #host: string;
  #received = '';
  #resolvePending: ((status: number) => void) | undefined;

  constructor(url: string, credentials: Credentials | undefined) {
    const { protocol, hostname, port, host } = new URL(url);
    this.#host = host;
    const address = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port: Number(port || (protocol === 'https:' ? 443 : 80)),
    };
    this.#socket =
      protocol === 'https:' ? connectSecurely({ ...address, ...credentials?.client }) : connect(address);
    this.#socket.setNoDelay().setEncoding('latin1');
    this.#socket.on('data', (text) => this.#receive(String(text)));
    // Every `error` event is followed by `close`, which settles the pending request.
    this.#socket.on('error', () => {});
    this.#socket.on('close', () => this.#settlePending(0));
    // Do not wait forever: the node may be suspended or may have lost power.
    this.#socket.setTimeout(2 * REQUEST_TIMEOUT_MS, () => this.#socket.destroy());
  }

  /** Sends a request and resolves with the HTTP status, or with 0 if the connection has closed. */
  request(method: 'GET' | 'POST', path: string, body = ''): Promise<number> {
    return new Promise((resolve) => {
      if (this.#socket.destroyed) {
        resolve(0);
        return;
      }
      this.#resolvePending = resolve;
      this.#received = '';
      this.#socket.write(
        `${method} ${path} HTTP/1.1\r\nHost: ${this.#host}\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
        'latin1',
      );
    });
  }

  /** The error in the body of the last response, if any. */
  get error(): RaftError | undefined {
    return parseErrorBody(Buffer.from(this.#received.replace(/^.*?\r\n\r\n/s, ''), 'latin1'));
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    this.#received += text;
    const headEnd = this.#received.indexOf('\r\n\r\n');
    if (headEnd === -1) return;
    const length = /\r\ncontent-length: (\d+)\r\n/i.exec(this.#received)?.[1] ?? '0';
    if (this.#received.length >= headEnd + 4 + Number(length))
      this.#settlePending(Number(this.#received.slice('HTTP/1.1 '.length, 'HTTP/1.1 200'.length)));
  }

  #settlePending(status: number): void {
    const resolve = this.#resolvePending;
    this.#resolvePending = undefined;
    resolve?.(status);
  }
}
