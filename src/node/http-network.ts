import { randomUUID } from 'node:crypto';
import { HttpForward } from '../client/forward.ts';
import { fetchNodeIdentity } from '../client/node-identity.ts';
import { NodeProbe } from '../client/node-probe.ts';
import type { NodeProbeResult } from '../client/protocol/peer-answer.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { MEMBERS_MAX } from '../lib/limits.ts';
import { IDENTITY_FORMAT_VERSION } from '../logfmt/identity.ts';
import { HttpServer } from '../net/http/http-server.ts';
import { HEADERS } from '../net/http/paths.ts';
import { RateLimitedLog } from '../net/http/rate-limited-log.ts';
import { isPlaintextForbidden, type TlsOptions } from '../net/http/tls-connections.ts';
import { isCertificateProblem } from '../net/http/tls-problem.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { systemClock } from '../raft/clock.ts';
import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { Connection, IdentifiedNode, LocalIdentity, Network, NetworkNode } from '../raft/ports.ts';
import type { Server } from '../raft/server.ts';
import type { FaultyLinks } from '../raft/transport/faulty-links.ts';
import { createFormat1PeerGuard } from '../raft/transport/first-release.ts';
import {
  createIdRoute,
  createPeerRoutes,
  HttpWire,
  type WireMessageHandler,
} from '../raft/transport/http-wire.ts';
import { PeerTransport, type PeerTransportOptions } from '../raft/transport/peer-transport.ts';
import { createSocketDialer, wrapSocket } from '../raft/transport/socket-stream.ts';
import { StreamWire, serveStream } from '../raft/transport/stream-wire.ts';
import { withDescription } from './routes/openapi/document.ts';
import { liveRoute, userRoutes } from './routes/routes.ts';

/** How long requests in progress may take when a node stops, in milliseconds. */
const CLOSE_GRACE_MS = 1_000;

/** Shorter than a client waits for the answer, in milliseconds. */
const PEER_REPORT_TIMEOUT_MS = 1_500;

export interface HttpNetworkOptions
  extends Pick<PeerTransportOptions, 'machine' | 'logger' | 'moved' | 'dataDir'> {
  /** Default: 127.0.0.1, so that other machines can reach a node only if its user wants that. */
  readonly host?: string | undefined;
  /** 0 selects a free port. */
  readonly port: number;
  readonly version: string;
  /**
   * How this node sends messages to the others. With `http`, each is a request in JSON, for proxies that pass nothing
   * else. Nodes accept both. Default: `stream`.
   */
  readonly protocol?: 'stream' | 'http' | undefined;
  /** Default: no TLS, and no roles. */
  readonly tls?: TlsOptions | undefined;
  /** Whether simple requests of clients take a shorter way than through `node:http`. Default: true. */
  readonly quickHttp?: boolean | undefined;
  /** For tests. It does not affect `http`. */
  readonly links?: FaultyLinks | undefined;
}

/**
 * A node's HTTP server, for peers and users. At first, it only returns the node's id, as peterbourgon/raft does, and
 * answers the liveness probe. It serves the rest when the node has read its identity from disk.
 */
export class HttpNetwork implements Network {
  readonly #server: Server;
  readonly #options: HttpNetworkOptions;
  readonly #http: HttpServer;
  #url: Promise<string> | undefined;
  /** The same, when it is known. */
  #listensAt: string | undefined;
  #forward: HttpForward | undefined;
  /** Asks other members for their reports. */
  #probe: NodeProbe | undefined;
  /** The address of a member. */
  #urlOf: (id: NodeId) => string | null | undefined = () => undefined;

  constructor(server: Server, options: HttpNetworkOptions) {
    this.#server = server;
    this.#options = options;
    this.#http = new HttpServer({
      routes: [createIdRoute(server.id), liveRoute()],
      headers: {},
      logger: options.logger,
      tls: options.tls,
      quick: options.quickHttp,
    });
  }

  /** Listens, if it does not yet, and resolves with the base URL. Errors: `address-in-use`, `cannot-create`. */
  listen(): Promise<string> {
    this.#url ??= this.#listen();
    return this.#url;
  }

  async open(node: NetworkNode): Promise<Connection> {
    const { self } = node;
    const { machine, logger, protocol = 'stream', links, moved, dataDir } = this.#options;
    const { tls } = this.#options;
    const credentials = tls?.credentials;
    if (tls !== undefined && protocol === 'http')
      throw new RaftError('unsupported', 'TLS needs streams between nodes, not the protocol "http".');
    const warnings = new RateLimitedLog(logger);
    const refused = new Set<string>();
    const sockets = createSocketDialer(tls, (url, problem, cause) => {
      // Unknown senders name their own addresses.
      if (refused.size >= MEMBERS_MAX) refused.clear();
      if (isCertificateProblem(cause)) refused.add(url);
      warnings.warn(`Could not connect to ${url}: ${problem}.`);
    });
    const dial = links === undefined ? sockets : links.wrapDial(sockets, () => this.#listensAt ?? '');
    const wire = protocol === 'http' ? new HttpWire() : new StreamWire({ dial, clock: systemClock });
    const transport = new PeerTransport({
      ...node,
      moved,
      dataDir,
      certificate: credentials?.files,
      machine,
      logger,
      clock: systemClock,
      wire,
      format: IDENTITY_FORMAT_VERSION,
      run: randomUUID(),
      listensAt: () => this.#listensAt,
      isRefused: (url) => refused.has(url),
    });
    this.#urlOf = (id) => transport.findMemberUrl(id);
    const { clusterId, incarnation } = self;
    const forward = new HttpForward({
      clusterId,
      credentials,
      findMemberUrl: (id) => this.#reachable(transport.findMemberUrl(id)),
    });
    this.#forward = forward;
    const receive: WireMessageHandler = (parcel, reply) => transport.receive(parcel, reply);
    const refuse = createFormat1PeerGuard(
      self,
      (id) => transport.findMemberUrl(id),
      (sentence) => warnings.warn(sentence),
    );
    const peers = createPeerRoutes(self.id, receive, refuse);
    this.#http.serve(
      withDescription([...peers, ...this.#userRoutes(self)], this.#options.version),
      {
        [HEADERS.clusterId]: clusterId,
        [HEADERS.nodeId]: self.id,
        [HEADERS.incarnation]: incarnation,
        [HEADERS.levelMax]: String(node.levelMax),
      },
      ({ socket, head, caller, markAsPeer }) =>
        serveStream(wrapSocket(socket, head, caller?.name), receive, {
          onAdmitted: markAsPeer,
          onError: (error) => logger.warn(`A stream failed unexpectedly: ${toRaftError(error).message}`),
        }),
    );
    await this.listen();
    return {
      transport,
      forward,
      setMembers: (members) => transport.setMembers(members),
      identify: (address) => identify(address, credentials),
      askUptime: async (id) => {
        const answer = await this.#askPeer(id);
        return answer?.type === 'report' ? answer.report.stats.uptimeMs : undefined;
      },
    };
  }

  /** Requests in progress may still finish, including those that are forwarded to the leader. */
  async close(): Promise<void> {
    await this.#http.close(CLOSE_GRACE_MS);
    await this.#forward?.close();
    this.#probe?.close();
  }

  #reachable(url: string | null | undefined): string | undefined {
    const { links, tls } = this.#options;
    const isCut =
      links?.isBlocked(this.#listensAt ?? '', url ?? '') === true || isPlaintextForbidden(url ?? '', tls);
    return isCut ? undefined : (url ?? undefined);
  }

  #userRoutes(self: LocalIdentity) {
    const { machine, version, tls } = this.#options;
    const { clusterId, incarnation } = self;
    return userRoutes({
      service: this.#server,
      askPeer: (id) => this.#askPeer(id),
      checkDisk: () => this.#server.checkDisk(),
      certificate: () => tls?.credentials.validity,
      node: { clusterId, incarnation, version, pid: process.pid, machine: machine ?? 'embedded' },
    });
  }

  #askPeer(text: string): Promise<NodeProbeResult> | undefined {
    const id = parseNodeId(text);
    const known = id === undefined || id === this.#server.id ? undefined : this.#urlOf(id);
    if (known === undefined) return undefined;
    const url = this.#reachable(known);
    if (url === undefined)
      return Promise.resolve({ type: 'unreachable', reason: 'there is no connection to it' });
    this.#probe ??= new NodeProbe(this.#options.tls?.credentials);
    return this.#probe.fetchReport(url, { timeoutMs: PEER_REPORT_TIMEOUT_MS });
  }

  async #listen(): Promise<string> {
    const { host, port } = await this.#http.listen({
      port: this.#options.port,
      ...(this.#options.host === undefined ? {} : { host: this.#options.host }),
    });
    this.#listensAt = `${this.#options.tls === undefined ? 'http' : 'https'}://${host.includes(':') ? `[${host}]` : host}:${port}`;
    return this.#listensAt;
  }
}

async function identify(
  { id, url }: PeerAddress,
  credentials: Credentials | undefined,
): Promise<IdentifiedNode> {
  if (url === undefined) throw new RaftError('usage', `Node ${id} has no address.`);
  const { id: found, clusterId, incarnation, levelMax } = await fetchNodeIdentity(url, credentials);
  if (clusterId !== null && incarnation !== null) return { id: found, clusterId, incarnation, levelMax };
  throw new RaftError(
    'unsupported',
    `Node ${found} at ${url} does not report its cluster. It may still be starting.`,
    { suggestions: ['Try again in a few seconds.'] },
  );
}
