import { Agent, type AgentOptions } from 'node:https';
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls';
import { urlToHttpOptions } from 'node:url';
import { sendHttpRequest } from '../../../client/transport/http-request.ts';
import { encodeUtf8 } from '../../../lib/bytes.ts';
import { lookUpHost } from '../../../net/http/dns-lookup.ts';
import type { ExchangeResult } from '../../../net/http/exchange.ts';
import { Agent as PlainAgent } from '../../../net/http/node-http.ts';
import { findPeerCertificate } from '../../../net/tls/peer-certificate.ts';
import { getCertificateValidity, type Validity } from '../../../net/tls/validity.ts';
import type { MemberRequest } from './requests.ts';

/** TLS options, with certificates in PEM. Without `ca`, the system's certificate authorities are trusted. */
export type MemberTlsOptions = Pick<
  AgentOptions,
  'ca' | 'cert' | 'key' | 'rejectUnauthorized' | 'allowPartialTrustChain'
>;

/** How often TLS connections are reopened: only a handshake shows that a certificate was renewed or expired. */
export const HANDSHAKE_INTERVAL_MS = 60_000;

interface MemberConnection {
  /** When the sockets were last replaced, on the monotonic clock. */
  reconnectedAtMs: number;
  readonly agent: PlainAgent;
  /** The validity period of the certificate that the member presented. */
  validity?: Validity;
}

/** An HTTP client that keeps one connection per etcd member, because a TLS handshake costs more than a response. */
export class MemberClient {
  readonly #tls: MemberTlsOptions;
  readonly #connections = new Map<string, MemberConnection>();

  constructor(tls: MemberTlsOptions = {}) {
    this.#tls = tls;
  }

  /** Never rejects: a failure is returned as an `ExchangeResult`. */
  async send(
    url: string,
    request: MemberRequest,
    { timeoutMs, token }: { readonly timeoutMs: number; readonly token?: string | undefined },
  ): Promise<ExchangeResult> {
    const connection = this.#getConnection(url);
    const { agent, validity, reconnectedAtMs } = connection;
    // Force a new handshake by closing the idle sockets. Only TLS connections have a `validity`.
    if (validity !== undefined && performance.now() - reconnectedAtMs >= HANDSHAKE_INTERVAL_MS) {
      connection.reconnectedAtMs = performance.now();
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
    const { method, path, body, bytesMax } = request;
    const httpRequest = {
      method,
      path,
      headers: token === undefined ? {} : { authorization: token },
      ...(body === undefined ? {} : { body: encodeUtf8(body) }),
      timeoutMs,
      responseBytesMax: bytesMax,
    };
    // `expectedCluster` is undefined because only our own nodes check a cluster id.
    const sendOnce = () => sendHttpRequest({ findAgent: () => agent, expectedCluster: undefined }, url, httpRequest);
    const exchange = await sendOnce();
    // Retry a read once: the member may have closed the idle connection.
    const wasReset = exchange.type === 'failed' && exchange.code === 'ECONNRESET';
    return wasReset && request.writes !== true ? sendOnce() : exchange;
  }

  /** Undefined without TLS. */
  getCertificateValidity(url: string): Validity | undefined {
    return this.#connections.get(url)?.validity;
  }

  /** Reads the certificate at an `https` peer URL from a handshake, and sends no request. Never rejects. */
  fetchPeerCertificate(url: string, timeoutMs: number): Promise<Validity | undefined> {
    const { hostname, port } = urlToHttpOptions(new URL(url));
    return new Promise((resolve) => {
      // Skip verification: the certificate may have expired, and peers may have an authority of their own.
      const options = { ...this.#tls, rejectUnauthorized: false, lookup: lookUpHost, timeout: timeoutMs };
      const socket = connect({ ...options, host: hostname ?? '', port: Number(port ?? 443) }, () => {
        const certificate = findPeerCertificate(socket);
        resolve(certificate && getCertificateValidity(certificate));
        socket.end();
      });
      for (const event of ['timeout', 'error']) socket.on(event, () => socket.destroy());
      socket.on('close', () => resolve(undefined));
    });
  }

  close(): void {
    for (const { agent } of this.#connections.values()) agent.destroy();
  }

  #getConnection(url: string): MemberConnection {
    const existing = this.#connections.get(url);
    if (existing !== undefined) return existing;
    const options = { keepAlive: true, lookup: lookUpHost };
    const recordAndCheckCertificate = (host: string, certificate: PeerCertificate): Error | undefined => {
      const { valid_from, valid_to } = certificate;
      connection.validity = { startsMs: Date.parse(valid_from), endsMs: Date.parse(valid_to) };
      return checkServerIdentity(host, certificate);
    };
    const connection: MemberConnection = {
      reconnectedAtMs: performance.now(),
      agent: url.startsWith('https:')
        ? // Disable session resumption, which would skip the certificate check.
          new Agent({ ...options, ...this.#tls, checkServerIdentity: recordAndCheckCertificate, maxCachedSessions: 0 })
        : new PlainAgent(options),
    };
    this.#connections.set(url, connection);
    return connection;
  }
}

/** Whether the server closed the connection during the TLS handshake, as an etcd without TLS does. */
export function isHandshakeReset(url: string, exchange: ExchangeResult): boolean {
  return url.startsWith('https:') && exchange.type === 'failed' && exchange.code === 'ECONNRESET' && !exchange.sent;
}
