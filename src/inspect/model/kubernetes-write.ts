/** A write by the API server. A version is null if the object did not exist, and undefined if it is unreadable. */
export interface KubernetesWrite {
  readonly before: ObjectMetadata | null | undefined;
  readonly after: ObjectMetadata | null | undefined;
  readonly writer: ManagerEntry | undefined;
  /** Whether a field of this name had an owner before the write, and has none after it. */
  hasRemovedField(name: string): boolean;
}

/** An entry of `managedFields`. All times in this file are Unix seconds, and 0 if they are missing. */
export interface ManagerEntry {
  manager: string;
  /** The operation, API version and subresource. A manager has one entry for each combination. */
  scope: string;
  time: number;
  /** The size of the set of owned fields. It grows only if the manager gains a field. */
  fieldsBytes: number;
}

/** What one version of an object reveals about its writer. It is small, and does not retain the value. */
export interface ObjectMetadata {
  uid: string;
  generation: number;
  createdAt: number;
  /** When the deletion of a terminating object was requested. */
  deletedAt: number;
  entries: ManagerEntry[];
  /** For a ConfigMap or Secret: the size of its metadata and the number of its keys. */
  shape?: string;
  /** For the Lease of a node: the node. */
  node?: string;
}

export interface AuditUser {
  /** The user who authenticated. */
  readonly user: string;
  /** The user as whom the request ran (`kubectl --as`), or null. */
  readonly impersonatedUser: string | null;
}

/** The revision of a write and its estimated time, as in a row of `raft log blame`. */
export type LogPosition = Readonly<Record<'revision' | 'time' | 'timeIs', string | null>>;

export interface WriteAudit {
  findUser(write: KubernetesWrite, position: LogPosition): AuditUser | undefined;
}
