import { afterEach } from 'vitest';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { createClientRoutes } from '../../../src/node/routes/routes.ts';
import type { Request, Response } from '../../../src/raft/core/messages.ts';
import { INDEX_ZERO, nodeId, TERM_ZERO } from '../../../src/raft/model/brands.ts';
import type { LocalIdentity } from '../../../src/raft/ports.ts';
import type { RaftService, ServiceStatus } from '../../../src/raft/service.ts';
import { READ_TYPED } from '../../../src/raft/service.ts';
import { createPeerRoutes } from '../../../src/raft/transport/http-wire.ts';
import { wrapSocket } from '../../../src/raft/transport/socket-stream.ts';
import { serveStream } from '../../../src/raft/transport/stream-wire.ts';
import type { WireMessageHandler, WireReply } from '../../../src/raft/transport/wire.ts';
import { helloOf } from './hellos.ts';

export function identity(id: string, clusterId = 'cluster-a', incarnation = `incarnation-${id}`): LocalIdentity {
  return { id: nodeId(id), clusterId, incarnation };
}

/** A node of which everything is real but what is behind its routes. */
export interface TestNode {
  readonly identity: LocalIdentity;
  readonly url: string;
  readonly port: number;
  /** The requests of peers that it was sent. */
  readonly received: readonly Request[];
  stop(): Promise<void>;
}

export interface TestNodeOptions {
  readonly identity: LocalIdentity;
  readonly port?: number;
  /** The answer to a request; none where that is undefined. */
  answer?(message: Request): Response | undefined;
  /** The answer to everything. */
  readonly reply?: WireReply;
  readonly service?: RaftService;
}

export async function startNode({
  identity,
  port: wanted = 0,
  answer,
  reply: fixed,
  service = fakeService({}),
}: TestNodeOptions): Promise<TestNode> {
  const hello = helloOf(identity.id, identity);
  const received: Request[] = [];
  const server = new HttpServer({ routes: [], headers: {}, headersTimeoutMs: 1_000, bodyTimeoutMs: 1_000 });
  const receive: WireMessageHandler = ({ message }, reply) => {
    if (message !== null) received.push(message);
    const response = message === null ? null : answer?.(message);
    if (fixed !== undefined) reply(fixed);
    else if (response !== undefined) reply({ type: 'answered', hello, response });
  };
  const node = {
    clusterId: hello.clusterId,
    incarnation: hello.incarnation,
    version: '0.0.0',
    pid: 1,
    machine: 'kv',
  };
  const routes = [...createPeerRoutes(hello.id, receive, 1_000), ...createClientRoutes({ service, node })];
  server.serve(routes, { 'raft-cluster-id': hello.clusterId }, ({ socket, initialBytes }) =>
    serveStream(wrapSocket(socket, initialBytes, undefined), receive),
  );
  const { port } = await server.listen({ port: wanted });
  return { identity, port, url: `http://127.0.0.1:${port}`, received, stop: () => server.close(0) };
}

/** What the tests of a file open, closed after each of them, the latest first. */
export function closeAfterEach(): (() => unknown)[] {
  const closing: (() => unknown)[] = [];
  afterEach(async () => {
    for (const close of closing.splice(0).reverse()) await close();
  });
  return closing;
}

export const IDLE_STATUS: ServiceStatus = {
  id: nodeId('1'),
  name: 'node1',
  role: 'follower',
  term: TERM_ZERO,
  votedFor: null,
  leaderId: null,
  leaderUrl: null,
  lastIndex: INDEX_ZERO,
  commitIndex: INDEX_ZERO,
  lastApplied: INDEX_ZERO,
  isOutdated: false,
  level: 0,
  levelMax: 0,
  members: [],
  configuration: { index: INDEX_ZERO, phase: 'stable', waitsFor: [] },
};

/** The layer above the user's routes, in as far as a test needs it. */
export function fakeService(parts: Partial<RaftService> & { readonly status?: () => ServiceStatus }): RaftService {
  const unused = (what: string) => async () => {
    throw new Error(`this test ${what}`);
  };
  return {
    id: nodeId('1'),
    command: unused('sends no command'),
    commands: () => {
      throw new Error('this test sends no commands');
    },
    query: unused('sends no query'),
    readIndex: unused('asks for no read index'),
    snapshot: unused('takes no snapshot'),
    changeConfiguration: unused('changes no members'),
    transferLeadership: unused('hands nothing over'),
    finishUpgrade: unused('finishes no upgrade'),
    readLog: unused('reads no log'),
    reserveStop: unused('reserves nothing'),
    watch: unused('watches nothing'),
    ready: unused('asks for no readiness'),
    status: () => IDLE_STATUS,
    stats: () => {
      throw new Error('this test asks for no stats');
    },
    [READ_TYPED]: async (query, options) =>
      query.decode(await (parts.query ?? unused('sends no query'))(query.encode(), 'linearizable', options)),
    ...parts,
  };
}
