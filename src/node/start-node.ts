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
import { createDisk, openDataDirectory, readNodeIdentity } from './data-directory.ts';
import { watchLinkFaults } from './follow-link-faults.ts';
import { transferBeforeCertificateExpiry } from './hand-over-before-expiry.ts';
import { HttpNetwork } from './http-network.ts';
import { fetchClusterId, joinCluster } from './join-cluster.ts';
import { createSystemServer } from './make-server.ts';
import { loadNodeTls } from './node-tls.ts';
import { commitMovedAddresses } from './save-addresses.ts';
import { type StartupSettings, saveStartupSettings } from './startup.ts';
import { VERSION } from './version.ts';

export interface NodeOptions extends StartupSettings {
  /** Undefined to derive the id from `peers`. */
  readonly clusterId: string | undefined;
  readonly dataDir: string;
  /** The initial configuration, including this node; undefined to read it from the data directory. */
  readonly peers: readonly PeerAddress[] | undefined;
  /** New addresses of members that moved while the whole cluster was down. */
  readonly moved?: readonly PeerAddress[] | undefined;
  /**
   * What to do with an empty data directory. Pass `refuse` if the node has had data before, so that empty means lost.
   */
  readonly blankDirectory?: 'initialize' | 'refuse';
  /** Whether simple client requests use the fast path that bypasses `node:http`. Default: true. */
  readonly quickHttp?: boolean;
  /** The path of a local cluster's `network.json`, which lists simulated network faults. */
  readonly networkFile?: string | undefined;
  readonly logger: Logger;
}

/** A node in this process. */
export interface RunningNode {
  readonly id: NodeId;
  /** The base URL of the address that it listens on. */
  readonly url: string;
  /** Resolves when the node has stopped: with the error if it stopped by itself, or with null after `stop`. */
  readonly stopped: Promise<RaftError | null>;
  /**
   * Resolves when the node is a member: immediately if it does not have to join. Rejects with the errors of
   * `RaftService.changeConfiguration` if the cluster does not admit it.
   */
  readonly joined: Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts one node: locks the data directory, listens, reads the log and takes part in the cluster. Errors:
 * `already-running`, `address-in-use`, `damaged`, `configuration`, `cannot-create`, `not-permitted`, `disk-full`,
 * `disk-failed`.
 */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const { id, dataDir } = options;
  const disk = await createDisk(dataDir);
  const lock = await acquireLock(dataDir, createSystemProcessTable(), { id });
  try {
    return await startWithLock(options, disk, lock);
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function startWithLock(options: NodeOptions, disk: Disk, lock: HeldLock): Promise<RunningNode> {
  const tls = loadNodeTls(options.tls, options);
  let hasEntries = false;
  const server = createNodeServer(options, disk, lock, {
    credentials: tls?.credentials,
    onStoreOpened: ({ recovered }) => {
      hasEntries = recovered.lastIndex > 0;
    },
  });
  const { machine, logger, networkFile } = options;
  const moved = toMovedUrlMap(options);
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
  if (links !== undefined && networkFile !== undefined) watchLinkFaults(networkFile, links, logger);
  try {
    if (options.peers !== undefined) server.setConfiguration(options.peers);
    server.connect(network);
    const url = await network.listen();
    await lock.update({ url });
    await server.start();
    await saveStartupSettings(disk, toStartupSettings(options));
    if (tls !== undefined) transferBeforeCertificateExpiry(server, () => tls.credentials.validity, logger);
    if (moved.size > 0) void commitMovedAddresses(server, moved, logger);
    const joined = joinIfNeeded(server, options, options.advertise ?? url, {
      credentials: tls?.credentials,
      hasEntries,
    }).then(async () => {
      // After the join, only the cluster changes the node's role. A restart must not request the original role again.
      if (options.join !== undefined)
        await saveStartupSettings(disk, toStartupSettings({ ...options, join: undefined }));
    });
    // Avoid an unhandled rejection if the caller ignores `joined`. The node keeps running.
    joined.catch(() => {});
    return { id: options.id, url, stopped: server.stopped, joined, stop: () => server.stop() };
  } catch (error) {
    await network.close();
    throw error;
  }
}

function toMovedUrlMap({ moved = [] }: NodeOptions): ReadonlyMap<NodeId, string> {
  return new Map(moved.flatMap(({ id, url }) => (url === undefined ? [] : [[id, url] as const])));
}

/** Extracts the options that are saved for the next start. */
export function toStartupSettings(options: NodeOptions): StartupSettings {
  const { id, name, machine, listen, advertise, join, tls, insecure, electionTimeoutMs, heartbeatMs } =
    options;
  return { id, name, machine, listen, advertise, join, tls, insecure, electionTimeoutMs, heartbeatMs };
}

interface JoinStartState {
  readonly credentials: Credentials | undefined;
  /**
   * Whether the node had log entries at startup. Checking later would mislead: before the node requests to join, the
   * leader may send it the log meant for an earlier node with the same id.
   */
  readonly hasEntries: boolean;
}

/**
 * Joins the cluster if necessary. If the server stops in the meantime, throws its stop reason instead of the join
 * error.
 */
async function joinIfNeeded(
  server: Server,
  options: NodeOptions,
  url: string,
  start: JoinStartState,
): Promise<void> {
  try {
    await joinUnlessMember(server, options, url, start);
  } catch (error) {
    throw (server.isRunning ? null : await server.stopped) ?? error;
  }
}

/**
 * Joins unless the node has been a member, which is the case if it started with a log and knows any members. A
 * removed node must not rejoin by itself. A node that is still a learner requests its promotion again.
 */
async function joinUnlessMember(
  server: Server,
  { join, dataDir, logger }: NodeOptions,
  url: string,
  { credentials, hasEntries }: JoinStartState,
): Promise<void> {
  if (join === undefined) return;
  const { members } = server.status();
  const ownMember = members.find(({ id }) => id === server.id);
  if (hasEntries && (ownMember === undefined ? members.length > 0 : ownMember.part !== 'learner')) return;
  const identity = requirePresent(await readNodeIdentity(dataDir), 'the identity of a running node');
  const context = {
    dataDir,
    incarnation: identity.incarnation,
    logger,
    credentials,
    hasBeenMember: () => server.status().members.length > 0,
    wasMember: hasEntries && ownMember !== undefined,
    isOver: () => !server.isRunning,
  };
  await joinCluster(join, { id: server.id, url }, context);
}

function createNodeServer(
  options: NodeOptions,
  disk: Disk,
  lock: HeldLock,
  {
    credentials,
    onStoreOpened,
  }: Pick<JoinStartState, 'credentials'> & { onStoreOpened(store: OpenedStore): void },
): Server {
  const { id, name, clusterId, dataDir: directory, logger, blankDirectory = 'initialize' } = options;
  const { electionTimeoutMs, heartbeatMs, join } = options;
  const directoryOptions = {
    disk,
    directory,
    id,
    name,
    clusterId,
    blankDirectory,
    lock,
    findCluster: join && (() => fetchClusterId(join, credentials)),
  };
  return createSystemServer({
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
      const store = await openDataDirectory(directoryOptions, members);
      onStoreOpened(store);
      return store;
    },
  });
}
