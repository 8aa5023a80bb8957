// The common model of entries in foreign logs, which are the Raft logs of etcd, Consul, Nomad and Vault.

import { encodeUtf8 } from '../../lib/bytes.ts';
import type { RawFrame } from '../../logfmt/frame.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';

/** A key. In Nomad, it is the path of a variable or the ID of a job, and is unique only within its namespace. */
export interface NamespacedKey {
  readonly key: string;
  readonly namespace?: string | undefined;
}

/** Returns the key with its namespace, if it has one: `prod/web`. */
export function qualifyKey({ key, namespace }: NamespacedKey): string {
  return namespace === undefined ? key : `${namespace}/${key}`;
}

/** Whether `name` is the key, with or without its namespace. */
export function hasKeyName(item: NamespacedKey, name: string): boolean {
  return item.key === name || qualifyKey(item) === name;
}

/** A change that an entry requests for one key or a range of keys. */
export interface RequestedChange extends NamespacedKey {
  readonly op: string;
  /** Set only for a range delete, which starts at `key`: tests whether a given key is in the range. */
  readonly isInDeletedRange?: (key: string) => boolean;
  /** The value as text; empty for a delete. */
  readonly value: string;
  /** The raw value, if it may not be text. */
  readonly bytes?: Uint8Array;
  /** Set if this is only a read inside a transaction. */
  readonly isRead?: true;
  /** The prefix under which operators group this key, such as `/registry/pods/`, if that is not its first path segment. */
  readonly group?: string | undefined;
  /** The check-and-set index: the index at which the key must have been last modified; 0n if it must not exist. */
  readonly ifIndex?: bigint;
  /** The ID of the lock that the sender takes or claims to hold on a Nomad variable. */
  readonly lockId?: string | undefined;
}

/** The values of `RequestedChange.op` that write a value. */
export const OPERATIONS_WITH_VALUE: ReadonlySet<string> = new Set(['put', 'set', 'cas', 'lock', 'unlock']);

/** A member of an etcd, Consul, Nomad or Vault cluster. A single entry may provide only some of the fields. */
export interface ForeignMember {
  /** The member ID, formatted as that system's own tools print it. */
  readonly id: string;
  readonly name?: string;
  /** The URLs at which the other members reach this one. */
  readonly peerUrls?: readonly string[];
  readonly clientUrls?: readonly string[];
  /** Set if the member has been permanently removed from the cluster. */
  readonly isRemoved?: true;
  /** Known only from etcd's database, in which some releases of 3.5 do not record a promotion. */
  readonly isLearner?: boolean;
}

/** The decoded meaning of a foreign entry, in a form common to all systems. */
export interface ForeignPayload {
  readonly kind: 'foreign';
  /** The kind that listings show and `--kind` filters by. */
  readonly shownKind: PayloadKind;
  /** One line of text, for display. */
  readonly description: string;
  /** The keys that the entry writes or deletes, in order. A filter matches the entry if it matches any of them. */
  readonly changes: readonly RequestedChange[];
  /** Whether the entry ends a lease of etcd or a session of Consul, and so changes keys that it does not name. */
  readonly endsLease?: boolean | undefined;
  /** On whose behalf the entry was written, if known: a Consul node or a Vault mount. */
  readonly client?: string | undefined;
  /** The name of the ACL token that sent the request, if the log or a snapshot shows it. */
  readonly caller?: string;
  readonly nomad?: NomadDetails | undefined;
  /** The member that the entry adds, removes or describes, if any. */
  readonly member?: ForeignMember | undefined;
  /** All servers, in a configuration entry of Consul, Nomad or Vault. */
  readonly servers?: readonly { readonly id: string; readonly address: string; readonly role: string }[] | undefined;
  /** The leader's wall-clock time, if the entry records it. */
  readonly timeMs?: number | undefined;
  /** Set if a command is split across entries: the reassembled command in its last entry, and null in the others. */
  readonly completeCommand?: Uint8Array | null;
}

interface NomadDetails {
  readonly messageType: string;
  /** The jobs that the message is about, with their namespaces. The children of a job count as one. */
  readonly jobs: readonly string[];
  /** The jobs that the message registers, reverts, stops or purges. `--where` treats them as keys. */
  readonly jobChanges: readonly RequestedChange[];
  /** The secret of the sender's token. Never show it. */
  readonly authToken: string;
  /** Formats the entire message, which `description` only summarizes. */
  formatMessage(): string;
}

/** An entry of a native or a foreign log. */
export interface LogEntry extends RawFrame {
  /** Set only in a foreign log. `command` is then the entry's raw data, which may be empty. */
  readonly foreign?: ForeignDetails;
}

type OptionalDetails = Partial<Pick<ForeignDetails, 'crc' | 'unmaskedBytes' | 'splitCommandId' | 'earlierOffsets'>>;

export class ForeignDetails {
  /** The length of the record in the file, including its header. */
  readonly recordBytes: number;
  /** The record's checksum; undefined if the format has none. */
  readonly crc: number | undefined;
  /** The original length of the data, set if `command` is a copy with its secrets masked. */
  readonly unmaskedBytes: number | undefined;
  /** The ID of the command that this entry is a part of, if the command is split across several entries. */
  readonly splitCommandId: bigint | undefined;
  /** Where the entry's other records are in the same file, if it has several. */
  readonly earlierOffsets: readonly number[] | undefined;
  readonly #decode: () => ForeignPayload;
  #payload: ForeignPayload | undefined;

  constructor(
    decode: () => ForeignPayload,
    recordBytes: number,
    { crc, unmaskedBytes, splitCommandId, earlierOffsets }: OptionalDetails = {},
  ) {
    this.#decode = decode;
    this.recordBytes = recordBytes;
    this.crc = crc;
    this.unmaskedBytes = unmaskedBytes;
    this.splitCommandId = splitCommandId;
    this.earlierOffsets = earlierOffsets;
  }

  get payload(): ForeignPayload {
    this.#payload ??= this.#decode();
    return this.#payload;
  }
}

/** The replacement for any secret. It also hides the secret's length. */
export const SECRET_MASK = encodeUtf8('(masked)');

/** Masks the secrets inside a value and leaves the rest readable. Returns the value itself if it has none. */
export type ValueMask = (value: Uint8Array) => Uint8Array;

export type EntryContent = Pick<LogEntry, 'command' | 'foreign'>;

/** Returns a copy of `entry` with `maskedCommand` as its command, or `entry` itself if nothing was masked. */
export function createMaskedEntry<Entry extends EntryContent>(
  entry: Entry,
  maskedCommand: Uint8Array,
  decode: () => ForeignPayload,
): Entry {
  const { command, foreign } = entry;
  if (maskedCommand === command || foreign === undefined) return entry;
  const { recordBytes, crc } = foreign;
  return {
    ...entry,
    command: maskedCommand,
    foreign: new ForeignDetails(() => nameCaller(decode(), foreign.payload.caller), recordBytes, {
      crc,
      unmaskedBytes: command.length,
    }),
  };
}

/** Returns a copy of `entry` whose payload names its sender, if `findName` knows the sender's token. */
export function addCaller(entry: LogEntry, findName: (authToken: string) => string | undefined): LogEntry {
  const { foreign } = entry;
  if (foreign === undefined) return entry;
  const decode = () => nameCaller(foreign.payload, findName(foreign.payload.nomad?.authToken ?? ''));
  return { ...entry, foreign: new ForeignDetails(decode, foreign.recordBytes, foreign) };
}

function nameCaller(payload: ForeignPayload, caller: string | undefined): ForeignPayload {
  if (caller === undefined || payload.caller !== undefined) return payload;
  return { ...payload, caller, description: `${payload.description} by ${caller}` };
}

/** One key access in an entry, reduced to what write statistics need. */
export interface KeyWrite extends NamespacedKey {
  readonly op: string;
  /** The prefix under which operators group the key. See `RequestedChange.group`. */
  readonly group?: string | undefined;
  /** The length of the value; undefined if the entry writes none or does not reveal its length. */
  readonly valueBytes?: number | undefined;
  readonly isRead?: boolean;
}

export interface EntryWrites {
  readonly kind: PayloadKind;
  readonly client: string | undefined;
  readonly changes: readonly KeyWrite[];
  readonly nomad?: NomadDetails | undefined;
}

/** Extracts an entry's writes. Call it for every entry in log order: decoding can depend on earlier entries. */
export type WritesExtractor = (entry: LogEntry) => EntryWrites;
