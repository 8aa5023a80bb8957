import { randomUUID } from 'node:crypto';
import { requirePresent } from '../lib/assert.ts';
import { RaftError } from '../lib/errors.ts';
import { IDENTITY_FORMAT_VERSION } from '../logfmt/identity.ts';
import { systemClock } from '../raft/clock.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { Forwarder, IdentifiedNode } from '../raft/ports.ts';
import type { Server } from '../raft/server.ts';
import { SENDER } from '../raft/service.ts';
import { LocalNetwork } from '../raft/transport/local-wire.ts';
import { PeerTransport } from '../raft/transport/peer-transport.ts';
import { VERSION } from './version.ts';

/**
 * Connects the servers of one process without sockets, for tests and for embedding.
 *
 * @example
 * ```ts
 * const hub = new LocalHub();
 * for (const server of servers) hub.connect(server);
 * for (const server of servers) server.setConfiguration(servers.map(localPeer));
 * await Promise.all(servers.map((server) => server.start()));
 * ```
 */
export class LocalHub {
  readonly #network = new LocalNetwork(systemClock);
  readonly #servers = new Map<NodeId, Server>();
  readonly #identities = new Map<NodeId, IdentifiedNode>();

  /** Connects a server to all others of this hub. Call it before `start`. */
  connect(server: Server): void {
    const { id } = server;
    this.#servers.set(id, server);
    server.connect({
      open: async (node) => {
        this.#identities.set(id, { ...node.self, levelMax: node.levelMax, version: VERSION });
        const transport = new PeerTransport({
          ...node,
          clock: systemClock,
          wire: this.#network.createWire(id, node.timeouts.peerResponseMs),
          version: VERSION,
          format: IDENTITY_FORMAT_VERSION,
          // A custom state machine has no name. `run` is a random id for this start of the server.
          machine: null,
          run: randomUUID(),
          logger: { info: () => {}, warn: () => {} },
          listensAt: () => undefined,
        });
        this.#network.connect(id, (parcel, reply) => transport.receive(parcel, reply));
        return {
          transport,
          forward: this.#createForwarder(),
          setMembers: (members) => transport.setMembers(members),
          identify: async (address) => this.#requireIdentity(address.id),
          askUptime: async (peer) => {
            const peerServer = this.#servers.get(peer);
            return peerServer?.isRunning === true ? peerServer.stats().uptimeMs : undefined;
          },
        };
      },
      close: async () => {
        this.#network.disconnect(id);
        this.#servers.delete(id);
        this.#identities.delete(id);
      },
    });
  }

  #createForwarder(): Forwarder {
    return {
      commands: async (leader, commands, signal) => {
        // Forward only the first command; the caller resends the rest. `place` is a session id and a sequence number.
        const { command, place, caller } = requirePresent(commands[0], 'first command');
        const options = { signal, place, caller, forwarded: true };
        return { results: [await this.#requireServer(leader).command(command, options)] };
      },
      query: async (leader, query, signal) =>
        this.#requireServer(leader).query(query, 'linearizable', { signal, forwarded: true }),
      snapshot: () => {
        throw new RaftError('unsupported', 'Only a defined machine is repaired, and createServer runs none.');
      },
      readIndex: async (leader, signal) => this.#requireServer(leader).readIndex({ signal, forwarded: true }),
      changeConfiguration: async (leader, request, signal, caller) =>
        this.#requireServer(leader).changeConfiguration(request, { signal, caller, forwarded: true }),
      transferLeadership: async (leader, target, signal, timeoutMs, backlogWait) =>
        this.#requireServer(leader).transferLeadership(target, {
          signal,
          forwarded: true,
          [SENDER]: { timeoutMs, backlogWait },
        }),
    };
  }

  #requireServer(id: NodeId): Server {
    const server = this.#servers.get(id);
    if (server === undefined) throw createNotRunningError(id);
    return server;
  }

  #requireIdentity(id: NodeId): IdentifiedNode {
    const identity = this.#identities.get(id);
    if (identity === undefined) throw createNotRunningError(id);
    return identity;
  }
}

function createNotRunningError(id: NodeId): RaftError {
  return new RaftError('unreachable', `Server ${id} is not running in this process.`);
}
