import { encodeUtf8 } from '../../lib/bytes.ts';
import type { RawFrame } from '../../logfmt/frame.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';

/** A change of a key by an entry. */
export interface KeyChange {
  readonly op: string;
  readonly key: string;
  /** Only if many keys are deleted at once: whether this is one of them. `key` is then the first. */
  readonly covers?: (key: string) => boolean;
  /** Empty for a delete. */
  readonly value: string;
  /** The value, if it is no text. */
  readonly bytes?: Uint8Array;
  /** It only reads the key, in a transaction. */
  readonly isRead?: true;
  /** The value line by line as its operators would read it, if it is no text. */
  readonly text?: string | undefined;
  /** What its operators call such keys together, if that is not their first part: `/registry/pods/`. */
  readonly group?: string;
  /** It takes place only if this entry was the last that changed the key; 0n if the key must not exist. */
  readonly ifIndex?: bigint;
}

/** A member of a cluster of another system. Each entry has a part of this. */
export interface ForeignMember {
  /** As the programs of that system print it. */
  readonly id: string;
  readonly name?: string;
  /** Where the other members reach it. */
  readonly peerUrls?: readonly string[];
  /** It has left the cluster, for good. */
  readonly isRemoved?: true;
}

/** What an entry of another system means, in the words of this one. */
export interface ForeignPayload {
  readonly kind: 'foreign';
  /** The kind that lists and `--kind` use. */
  readonly shownKind: PayloadKind;
  /** The entry on one line. */
  readonly words: string;
  /** The keys that it writes or deletes, in order. A condition selects an entry if it holds for one of them. */
  readonly changes: readonly KeyChange[];
  /** For whom it was written, if it shows that: a node of Consul, or a mount of Vault. */
  readonly client?: string;
  /** What it says about a member, if it does. */
  readonly member?: ForeignMember;
  /** Wall clock of the leader, if the entry has it. */
  readonly timeMs?: number;
  /** Only of a command in several entries: all of it in the last one, null in those before. */
  readonly whole?: Uint8Array | null;
}

/** An entry of any log. */
export interface LogEntry extends RawFrame {
  /** Only if another system has written it. `command` is then its data, which can be empty. */
  readonly foreign?: ForeignPart;
}

/** What belongs to an entry only in the log of another system. */
export class ForeignPart {
  /** The length of the record in the file, with its header. */
  readonly recordBytes: number;
  /** Undefined if the format has none. */
  readonly crc: number | undefined;
  /** The length of the data in the file, if `command` is a copy without secrets. */
  readonly dataBytes: number | undefined;
  /** The number of the command, if it is in several entries. */
  readonly partOf: bigint | undefined;
  readonly #decode: () => ForeignPayload;
  #payload: ForeignPayload | undefined;

  constructor(
    decode: () => ForeignPayload,
    recordBytes: number,
    { crc, dataBytes, partOf }: Partial<Pick<ForeignPart, 'crc' | 'dataBytes' | 'partOf'>> = {},
  ) {
    this.#decode = decode;
    this.recordBytes = recordBytes;
    this.crc = crc;
    this.dataBytes = dataBytes;
    this.partOf = partOf;
  }

  /** Decoded when it is needed. */
  get payload(): ForeignPayload {
    this.#payload ??= this.#decode();
    return this.#payload;
  }
}

/** Stands for a secret, whatever its length. */
export const MASK = encodeUtf8('(masked)');

export type EntryContent = Pick<LogEntry, 'command' | 'foreign'>;

/** An entry with a copy of its data in which secrets are masked; the entry itself if the data are the same. */
export function maskedEntry<Entry extends EntryContent>(
  entry: Entry,
  data: Uint8Array,
  decode: () => ForeignPayload,
): Entry {
  const { command, foreign } = entry;
  if (data === command || foreign === undefined) return entry;
  const { recordBytes, crc } = foreign;
  return {
    ...entry,
    command: data,
    foreign: new ForeignPart(decode, recordBytes, { crc, dataBytes: command.length }),
  };
}
