import { requirePresent } from '../lib/assert.ts';
import type { RaftError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { systemClock } from '../raft/clock.ts';
import { createMachine } from '../raft/create-machine.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { OpenedStore } from '../raft/ports.ts';
import { createSystemProcessTable } from '../raft/processes.ts';
import type { Server } from '../raft/server.ts';
import type { Disk } from '../raft/storage/disk.ts';
import { acquireLock, type HeldLock } from '../raft/storage/lock.ts';
import { FaultyLinks } from '../raft/transport/faulty-links.ts';
import { createDisk, identityIn, openDataDirectory } from './data-directory.ts';
import { followLinkFaults } from './follow-link-faults.ts';
import { handOverBeforeExpiry } from './hand-over-before-expiry.ts';
import { HttpNetwork } from './http-network.ts';
import { findClusterId, joinCluster } from './join-cluster.ts';
import { makeServer } from './make-server.ts';
import { openTls } from './node-tls.ts';
import { saveAddresses } from './save-addresses.ts';
import { type Startup, saveStartup } from './startup.ts';
import { VERSION } from './version.ts';

export interface NodeOptions extends Startup {
  /** Undefined to derive it from the peers. */
  readonly clusterId: string | undefined;
  readonly dataDir: string;
  /** The initial configuration, including this node; undefined to read it from the data directory. */
  readonly peers: readonly PeerAddress[] | undefined;
  /** New addresses of members, if they have moved while no node ran. */
  readonly moved?: readonly PeerAddress[] | undefined;
  /** `refuse` if the node has had data before: then an empty directory means that the data was lost. */
  readonly blankDirectory?: 'initialize' | 'refuse';
  /** See `HttpNetworkOptions`. */
  readonly quickHttp?: boolean;
  /** The `network.json` of a local cluster, with faults of its network. */
  readonly networkFile?: string | undefined;
  readonly logger: Logger;
}

/** A node in this process. */
export interface RunningNode {
  readonly id: NodeId;
  /** The base URL of the address that it listens on. */
  readonly url: string;
  /** Resolves when the node has stopped: with the reason if it stopped by itself, else with null. */
  readonly stopped: Promise<RaftError | null>;
  /**
   * Resolves when the node is a member, which is immediately if it does not have to join. Rejects if the cluster
   * refuses it, with the errors of `RaftService.changeConfiguration`.
   */
  readonly joined: Promise<void>;
  stop(): Promise<void>;
}

/**
 * Runs one node: locks the data directory, listens, reads the log and takes part in the cluster. Errors:
 * `already-running`, `address-in-use`, `damaged`, `configuration`, `cannot-create`, `not-permitted`, `disk-full`,
 * `disk-failed`.
 */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const { id, dataDir } = options;
  const disk = await createDisk(dataDir);
  const lock = await acquireLock(dataDir, createSystemProcessTable(), { id });
  try {
    return await startLocked(options, disk, lock);
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function startLocked(options: NodeOptions, disk: Disk, lock: HeldLock): Promise<RunningNode> {
  const tls = openTls(options.tls, options);
  let hasEntries = false;
  const server = serverOf(options, disk, lock, {
    credentials: tls?.credentials,
    opened: ({ recovered }) => {
      hasEntries = recovered.lastIndex > 0;
    },
  });
  const { machine, logger, networkFile } = options;
  const moved = movedIn(options);
  const links = networkFile === undefined ? undefined : new FaultyLinks(systemClock);
  const network = new HttpNetwork(server, {
    ...options.listen,
    dataDir: options.dataDir,
    machine,
    version: VERSION,
    logger,
    tls,
    quickHttp: options.quickHttp,
    links,
    moved,
  });
  if (links !== undefined && networkFile !== undefined) followLinkFaults(networkFile, links, logger);
  try {
    if (options.peers !== undefined) server.setConfiguration(options.peers);
    server.connect(network);
    const url = await network.listen();
    await lock.update({ url });
    await server.start();
    await saveStartup(disk, startupOf(options));
    if (tls !== undefined) handOverBeforeExpiry(server, () => tls.credentials.validity, logger);
    if (moved.size > 0) void saveAddresses(server, moved, logger);
    const joined = join(server, options, options.advertise ?? url, {
      credentials: tls?.credentials,
      hasEntries,
    }).then(async () => {
      // From now on, only the cluster changes the node's part. A restart must not ask for the first one again.
      if (options.join !== undefined) await saveStartup(disk, startupOf({ ...options, join: undefined }));
    });
    // The caller may ignore `joined`. Then the node continues on its own.
    joined.catch(() => {});
    return { id: options.id, url, stopped: server.stopped, joined, stop: () => server.stop() };
  } catch (error) {
    await network.close();
    throw error;
  }
}

function movedIn({ moved = [] }: NodeOptions): ReadonlyMap<NodeId, string> {
  return new Map(moved.flatMap(({ id, url }) => (url === undefined ? [] : [[id, url] as const])));
}

/** What is saved for the next start. */
export function startupOf(options: NodeOptions): Startup {
  const { id, name, machine, listen, advertise, join, tls, insecure, electionTimeoutMs, heartbeatMs } =
    options;
  return { id, name, machine, listen, advertise, join, tls, insecure, electionTimeoutMs, heartbeatMs };
}

interface JoinStart {
  readonly credentials: Credentials | undefined;
  /** Whether the node had a log when it started. Before it asks, the leader may send it the log of its predecessor. */
  readonly hasEntries: boolean;
}

/** Joins the cluster if necessary. If the server stops meanwhile, its own reason is the one to report. */
async function join(server: Server, options: NodeOptions, url: string, start: JoinStart): Promise<void> {
  try {
    await joinUnlessMember(server, options, url, start);
  } catch (error) {
    throw (server.isRunning ? null : await server.stopped) ?? error;
  }
}

/**
 * If a node had a log when it started, and knows any members, it has been a member. If it was removed, it must not join
 * again by itself. If it is still a learner, it asks again to become a voter.
 */
async function joinUnlessMember(
  server: Server,
  { join, dataDir, logger }: NodeOptions,
  url: string,
  { credentials, hasEntries }: JoinStart,
): Promise<void> {
  if (join === undefined) return;
  const { members } = server.status();
  const own = members.find(({ id }) => id === server.id);
  if (hasEntries && (own === undefined ? members.length > 0 : own.part !== 'learner')) return;
  const identity = requirePresent(await identityIn(dataDir), 'the identity of a running node');
  const context = {
    dataDir,
    incarnation: identity.incarnation,
    logger,
    credentials,
    hasBeenMember: () => server.status().members.length > 0,
    wasMember: hasEntries && own !== undefined,
    isOver: () => !server.isRunning,
  };
  await joinCluster(join, { id: server.id, url }, context);
}

function serverOf(
  options: NodeOptions,
  disk: Disk,
  lock: HeldLock,
  { credentials, opened }: Pick<JoinStart, 'credentials'> & { opened(store: OpenedStore): void },
): Server {
  const { id, name, clusterId, dataDir: directory, logger, blankDirectory = 'initialize' } = options;
  const { electionTimeoutMs, heartbeatMs, join } = options;
  const nodeData = {
    disk,
    directory,
    id,
    name,
    clusterId,
    blankDirectory,
    lock,
    findCluster: join && (() => findClusterId(join, credentials)),
  };
  return makeServer({
    id,
    name,
    machine: createMachine(options.machine),
    logger,
    timing: {
      electionTimeoutMsMin: electionTimeoutMs,
      electionTimeoutMsMax: 2 * electionTimeoutMs,
      heartbeatMs,
    },
    openStore: async (members) => {
      const store = await openDataDirectory(nodeData, members);
      opened(store);
      return store;
    },
  });
}
