// What the files of etcd, Consul, Nomad and Vault record about themselves. `raft log verify` prints the properties that
// are set, in the order of the object, and uses their names as JSON keys.

/** The programs built on hashicorp/raft whose commands can be decoded. */
export type Program = 'Consul' | 'Nomad' | 'Vault';

/** A server in a configuration of hashicorp/raft. */
export interface Peer {
  readonly id: string;
  readonly address: string;
}

export interface LogMetadata {
  /** The IDs of the member that wrote the log and of its cluster, in hex. */
  readonly member?: string | undefined;
  readonly cluster?: string | undefined;
  readonly program?: Program | undefined;
  readonly fork?: 'OpenBao';
  /** The last configuration. Never empty. */
  readonly servers?: readonly Peer[];
  readonly term?: bigint;
  readonly votedFor?: string | undefined;
  readonly committedThrough?: bigint;
  /** The first index that counts, if the first file still has deleted entries. */
  readonly deletedBefore?: number | undefined;
  /** Whether the server has recorded its own removal from the cluster. */
  readonly removed?: boolean;
  readonly freeList?: 'damaged' | undefined;
  /** Set only if all damage lies within known entries. */
  readonly lastDamagedEntry?: bigint | undefined;
}

/** The metadata of a database, a snapshot or a backup. */
export interface StateMetadata {
  readonly program?: Program | undefined;
  /** The last entry applied to the state. etcd calls its index `consistentIndex`. */
  readonly index?: bigint | undefined;
  readonly term?: bigint;
  readonly consistentIndex?: number | undefined;
  readonly revision?: number;
  readonly keys?: number;
  /** The size of the file, and of the uncompressed state in it. */
  readonly bytes?: number;
  readonly stateBytes?: number;
  /** Set if the file ends with a SHA-256. */
  readonly hash?: 'right' | 'wrong';
  /** How much of a file without a hash was checked: `partly` if its server wrote to it meanwhile. */
  readonly checked?: 'structure' | 'partly';
  /** Whether a backup was saved without its root keys. */
  readonly redacted?: boolean;
}

export function formatServerList(servers: readonly Peer[]): string {
  return servers.map(({ id, address }) => `${id} at ${address}`).join(', ');
}
