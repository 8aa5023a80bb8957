import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import {
  decodeIdentity,
  encodeIdentity,
  IDENTITY_FORMAT_VERSION,
  type IdentityPeer,
  type NodeIdentity,
} from '../../logfmt/identity.ts';
import { decodeState, encodeState, type StateRecord } from '../../logfmt/records.ts';
import { compareNodeIds, INDEX_ZERO, type NodeId, TERM_ZERO } from '../model/brands.ts';
import type { Disk } from './disk.ts';
import { LOG_DIRECTORY, NODE_FILE, parseSegmentName, STATE_FILE } from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

/** The identity that the caller expects. Omitted fields are taken from the data directory. */
interface WantedIdentity {
  readonly id: NodeId;
  readonly name?: string;
  /** Required if the directory is empty. */
  readonly clusterId?: string | undefined;
  /**
   * The initial members, including this node. Required if the directory is empty, unless the node joins an existing
   * cluster.
   */
  readonly peers?: readonly IdentityPeer[] | undefined;
  /** Initializes an empty directory for a node that joins an existing cluster, without any members. */
  readonly joins?: boolean;
  /** Random. Used only to initialize an empty directory. */
  readonly incarnation: string;
}

const INITIAL_STATE: StateRecord = {
  currentTerm: TERM_ZERO,
  votedFor: null,
  abstainThrough: INDEX_ZERO,
  startCount: 0,
};

/** `directory` is the name of the data directory in messages. */
export interface DirectoryOptions {
  readonly directory: string;
  readonly identity: WantedIdentity;
  /**
   * `refuse` if the caller knows that this node was already a member of its cluster. Its votes and entries are then
   * lost, and it could vote and acknowledge a second time under its old id.
   */
  readonly blankDirectory: 'initialize' | 'refuse';
}

/**
 * Reads the identity of a data directory, and initializes an empty one with the caller's identity, durably. Errors:
 * `configuration` if the two disagree; `damaged` if the directory is incomplete, or is empty and must not be;
 * `unsupported` if another version wrote it.
 */
export async function establishIdentity(disk: Disk, options: DirectoryOptions): Promise<NodeIdentity> {
  const bytes = await readSmallFile(disk, NODE_FILE, SMALL_BODY_BYTES_MAX);
  if (bytes === undefined) return await initialize(disk, options);
  const decoded = decodeIdentity(bytes);
  if (decoded.type === 'unknown')
    throw createOtherVersionError(`Could not read ${options.directory}/${NODE_FILE} (${decoded.detail})`);
  if (decoded.type === 'damaged') {
    throw new RaftError('damaged', `${options.directory}/${NODE_FILE} is damaged: ${decoded.detail}.`, {
      suggestions: [
        'Restore the file from a backup, or correct it with a text editor.',
        rejoin(options.directory),
      ],
    });
  }
  await refuseDisagreement(disk, decoded.value, options);
  return decoded.value;
}

/**
 * Initializes an empty directory. `node.json` is written last: after a power loss in between, the directory still
 * counts as empty.
 */
async function initialize(disk: Disk, options: DirectoryOptions): Promise<NodeIdentity> {
  const { directory, identity: wanted } = options;
  await refuseUnlessBlank(disk, options);
  const peers = wanted.joins === true ? [] : wanted.peers;
  if (wanted.clusterId === undefined || peers === undefined) {
    throw new RaftError(
      'configuration',
      `${directory} is empty. Node ${wanted.id} needs to know its cluster.`,
      {
        suggestions: [
          `raft node run --id ${wanted.id} --data-dir ${quoteShellArg(directory)} --peers ID=URL,ID=URL,…`,
          `raft node run --id ${wanted.id} --data-dir ${quoteShellArg(directory)} --join URL-OF-A-MEMBER`,
        ],
      },
    );
  }
  const identity: NodeIdentity = {
    formatVersion: IDENTITY_FORMAT_VERSION,
    clusterId: wanted.clusterId,
    id: wanted.id,
    name: wanted.name ?? wanted.id,
    incarnation: wanted.incarnation,
    peers: inOrder(peers),
  };
  await disk.mkdir(LOG_DIRECTORY);
  await replaceFile(disk, STATE_FILE, encodeState(INITIAL_STATE));
  await replaceFile(disk, NODE_FILE, encodeIdentity(identity));
  return identity;
}

/**
 * Ends the conversion of data from format 1, when everything else in the directory is durable. After a crash before that,
 * the next start converts it again. Returns a message for the operator; undefined if the data had this format already.
 */
export async function convertIdentity(
  disk: Disk,
  identity: NodeIdentity,
  directory: string,
): Promise<string | undefined> {
  if (identity.formatVersion === IDENTITY_FORMAT_VERSION) return undefined;
  await replaceFile(disk, NODE_FILE, encodeIdentity({ ...identity, formatVersion: IDENTITY_FORMAT_VERSION }));
  return (
    `Converted the data in ${directory} from the first release. Nodes that still run that release cannot work with this ` +
    'one: stop them, then start them with this release.'
  );
}

async function refuseUnlessBlank(disk: Disk, options: DirectoryOptions): Promise<void> {
  const { directory, identity } = options;
  if ((await disk.list(LOG_DIRECTORY)).some((name) => parseSegmentName(name) !== undefined)) {
    throw new RaftError('damaged', `${directory} contains a log, but no ${NODE_FILE} that names its node.`, {
      suggestions: [
        `raft log verify ${quoteShellArg(directory)}   # checks the log`,
        `Restore ${NODE_FILE} and ${STATE_FILE} from a backup, or start a new node with a new id and an empty data directory.`,
      ],
    });
  }
  if (options.blankDirectory === 'initialize') return;
  throw new RaftError(
    'damaged',
    `${directory} is empty, but node ${identity.id} was a member of its cluster: its votes and entries are lost.`,
    {
      suggestions: ['Restore the data directory, if it was moved or not mounted.', rejoin(directory)],
    },
  );
}

async function refuseDisagreement(disk: Disk, found: NodeIdentity, options: DirectoryOptions): Promise<void> {
  const { directory, identity: wanted } = options;
  if (found.id !== wanted.id) {
    throw new RaftError(
      'configuration',
      `${directory} belongs to node ${found.id}, not to node ${wanted.id}.`,
      {
        suggestions: [`Use --id ${found.id}, or another --data-dir for node ${wanted.id}.`],
      },
    );
  }
  // A node that has joined knows its members from its log.
  const hasJoined = found.peers.length === 0;
  if (wanted.peers !== undefined && !hasJoined && !haveSameAddresses(wanted.peers, found.peers)) {
    const message =
      `${directory} was created with --peers ${peersText(found.peers)}, ` +
      `not with --peers ${peersText(wanted.peers)}.`;
    throw new RaftError('configuration', message, {
      suggestions: [
        (await hasTakenPart(disk))
          ? 'Omit --peers: the data directory already contains them.'
          : `rm -r ${quoteShellArg(directory)}   # if the first --peers were wrong: it has no votes or entries yet`,
      ],
    });
  }
  if (wanted.clusterId !== undefined && found.clusterId !== wanted.clusterId) {
    const message = `${directory} belongs to cluster ${found.clusterId}, not to cluster ${wanted.clusterId}.`;
    throw new RaftError('configuration', message, {
      suggestions: ['Use the right --data-dir, or an empty one to join this cluster as a new node.'],
    });
  }
}

/** Whether a node may have voted or written an entry. Both need a term. */
async function hasTakenPart(disk: Disk): Promise<boolean> {
  const bytes = await readSmallFile(disk, STATE_FILE, SMALL_BODY_BYTES_MAX);
  const state = bytes && decodeState(bytes);
  return state?.type !== 'value' || state.value.currentTerm !== TERM_ZERO;
}

/** The suggestion for a node that has lost its data. */
export function rejoin(directory: string): string {
  return `Or copy everything from the other nodes: raft node rejoin --data-dir ${quoteShellArg(directory)}`;
}

/** Whether peers have the same ids, hosts and ports. The cluster may have moved to TLS since its first start. */
function haveSameAddresses(some: readonly IdentityPeer[], others: readonly IdentityPeer[]): boolean {
  const addressesOf = (peers: readonly IdentityPeer[]) =>
    peersText(peers).replaceAll('=https://', '=http://');
  return addressesOf(some) === addressesOf(others);
}

/** Formats peers like the value of `--peers`, sorted by id. */
function peersText(peers: readonly IdentityPeer[]): string {
  return inOrder(peers)
    .map((peer) => `${peer.id}=${peer.url}`)
    .join(',');
}

function inOrder(peers: readonly IdentityPeer[]): readonly IdentityPeer[] {
  return peers.toSorted((a, b) => compareNodeIds(a.id, b.id));
}
