import { Agent as PlainAgent } from 'node:http';
import { Agent, type AgentOptions } from 'node:https';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { sendHttpRequest } from '../../client/http-call.ts';
import { encodeUtf8 } from '../../lib/bytes.ts';
import type { ExchangeResult } from '../../net/http/exchange.ts';
import { lookUpHost } from '../../net/http/name-lookup.ts';
import type { Validity } from '../../net/tls/validity.ts';
import type { MemberRequest } from './requests.ts';

/** Certificates in PEM. Without `ca`, the authorities of the system count. */
export type MemberTls = Pick<AgentOptions, 'ca' | 'cert' | 'key' | 'rejectUnauthorized'>;

/** Only a new handshake shows that a certificate was renewed, or has expired. */
const HANDSHAKE_INTERVAL_MS = 60_000;

interface Connection {
  /** When its sockets were last replaced, by the monotonic clock. */
  renewedMs: number;
  readonly agent: PlainAgent;
  /** Of the certificate that the member has shown. */
  validity?: Validity;
}

/**
 * Sends requests to members. It keeps one connection to each, because a TLS handshake costs a member more than an answer.
 */
export class MemberClient {
  readonly #tls: MemberTls;
  readonly #connections = new Map<string, Connection>();

  constructor(tls: MemberTls = {}) {
    this.#tls = tls;
  }

  /** Never rejects. */
  async send(
    url: string,
    request: MemberRequest,
    { timeoutMs, token }: { readonly timeoutMs: number; readonly token?: string | undefined },
  ): Promise<ExchangeResult> {
    const connection = this.#connectionTo(url);
    const { agent, validity, renewedMs } = connection;
    if (validity !== undefined && performance.now() - renewedMs >= HANDSHAKE_INTERVAL_MS) {
      connection.renewedMs = performance.now();
      for (const socket of Object.values(agent.freeSockets).flat()) socket?.destroy();
    }
    const { method, path, body, bytesMax } = request;
    const call = {
      method,
      path,
      headers: token === undefined ? {} : { authorization: token },
      ...(body === undefined ? {} : { body: encodeUtf8(body) }),
      timeoutMs,
      responseBytesMax: bytesMax,
    };
    const exchange = await sendHttpRequest({ findAgent: () => agent, cluster: undefined }, url, call);
    // The member may have closed the connection while it was not used.
    const isBroken = exchange.type === 'failed' && exchange.code === 'ECONNRESET';
    return isBroken && request.writes !== true
      ? sendHttpRequest({ findAgent: () => agent, cluster: undefined }, url, call)
      : exchange;
  }

  /** How long the certificate of a member is valid; undefined without TLS. */
  validityOf(url: string): Validity | undefined {
    return this.#connections.get(url)?.validity;
  }

  close(): void {
    for (const { agent } of this.#connections.values()) agent.destroy();
  }

  #connectionTo(url: string): Connection {
    const known = this.#connections.get(url);
    if (known !== undefined) return known;
    const options = { keepAlive: true, lookup: lookUpHost };
    const check = (host: string, certificate: PeerCertificate): Error | undefined => {
      const { valid_from, valid_to } = certificate;
      connection.validity = { startsMs: Date.parse(valid_from), endsMs: Date.parse(valid_to) };
      return checkServerIdentity(host, certificate);
    };
    const connection: Connection = {
      renewedMs: performance.now(),
      agent: url.startsWith('https:')
        ? new Agent({ ...options, ...this.#tls, checkServerIdentity: check, maxCachedSessions: 0 })
        : new PlainAgent(options),
    };
    this.#connections.set(url, connection);
    return connection;
  }
}
