import type { ForeignReplay } from '../../inspect/model/foreign-replay.ts';
import { addToBoundedTally } from '../../inspect/model/tally.ts';
import { concatBytes } from '../../lib/bytes.ts';
import { decodeMsgpackWithLength, isMsgpackMap, type MsgpackValue, measureMsgpack } from '../containers/msgpack.ts';
import { ProtoMessage } from '../containers/protobuf.ts';
import { MESSAGE_NAMES as CONSUL_MESSAGE_NAMES } from './consul/describe-command.ts';
import { getMessageType } from './message.ts';
import { StorageEntry } from './messages.ts';
import { decodeNomadVariable } from './nomad/describe-command.ts';
import { decodeToken } from './nomad/tokens.ts';
import { HashicorpReplay } from './program-replay.ts';

/** A decoded row, or the number of bytes needed to decode it. If that many are already there, the row is damaged. */
type RowOrNeededBytes = { readonly length: number; readonly apply: () => void } | number;

/** The Protocol Buffers tag of the key in a Vault row: its field number, and the wire type of bytes. */
const VAULT_KEY_TAG = StorageEntry.key * 8 + 2;

/** The types of the rows in Nomad's snapshots, numbered from 0 and named as by `nomad operator snapshot inspect`. */
const NOMAD_ROW_TYPES: Readonly<Record<number, string>> = {
  ...`Node Job Index Eval Alloc TimeTable PeriodicLaunch JobSummary VaultAccessor JobVersion Deployment ACLPolicy ACLToken
  SchedulerConfig ClusterMetadata ServiceIdentityTokenAccessor ScalingPolicy CSIPlugin CSIVolume ScalingEvents EventSink
  ServiceRegistration Variables VariablesQuota RootKeyMeta ACLRole ACLAuthMethod ACLBindingRule NodePool JobSubmission
  WrappedRootKeys HostVolume`.split(/\s+/),
  64: 'Namespace',
};

/**
 * Loads the keys of a snapshot that is fed in chunks. Consul and Nomad write a MessagePack header and then rows, each
 * a type byte followed by MessagePack fields. Vault writes rows in Protocol Buffers, each preceded by its length as a
 * varint (whose last byte is below 0x80).
 */
export class SnapshotLoader {
  readonly #replay: HashicorpReplay;
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  #neededBytes = 1;
  /** The row decoder for the snapshot's format; undefined until the format has been detected. */
  #decodeRow: ((bytes: Uint8Array) => RowOrNeededBytes) | undefined;
  #isDamaged = false;

  constructor(needsValue: (key: string) => boolean) {
    this.#replay = new HashicorpReplay({ isComplete: true, needsValue });
  }

  /** A replay that starts from the loaded state; undefined if the snapshot is incomplete or damaged. */
  get replay(): ForeignReplay | undefined {
    const isFullyLoaded = this.#decodeRow !== undefined && !this.#isDamaged && this.#pendingBytes === 0;
    return isFullyLoaded ? this.#replay : undefined;
  }

  feed(chunk: Uint8Array): void {
    if (this.#isDamaged) return;
    this.#pending.push(chunk);
    this.#pendingBytes += chunk.length;
    // Wait for the rest of a long value, so that it is not copied for every chunk.
    if (this.#pendingBytes < this.#neededBytes) return;
    let unparsed = this.#pendingBytes === chunk.length ? chunk : concatBytes(this.#pending);
    while (unparsed.length >= this.#neededBytes && !this.#isDamaged) {
      const row = this.#decodeRow?.(unparsed) ?? this.#detectFormat(unparsed);
      if (typeof row === 'number') {
        this.#neededBytes = row;
        this.#isDamaged = row <= unparsed.length;
      } else {
        row.apply();
        unparsed = unparsed.subarray(row.length);
        this.#neededBytes = 1;
      }
    }
    this.#pending = [unparsed];
    this.#pendingBytes = unparsed.length;
  }

  /** Selects `#decodeRow` from the start of the snapshot, and decodes the header or Vault's first row. */
  #detectFormat(bytes: Uint8Array): RowOrNeededBytes {
    const varintLength = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (varintLength === 0 || varintLength === bytes.length) return bytes.length + 1;
    if (bytes[varintLength] === VAULT_KEY_TAG) {
      this.#decodeRow = (rest) => this.#decodeVaultRow(rest);
      return this.#decodeRow(bytes);
    }
    const header = decodeMsgpackWithLength(bytes);
    if (header === undefined) return measureMsgpack(bytes);
    this.#decodeRow = (rest) => this.#decodeMsgpackRow(rest);
    // Only Consul's header has `LastIndex`. Nomad's is empty.
    if (isMsgpackMap(header.value) && header.value.has('LastIndex')) this.#replay.ensureConsulReplay();
    return { length: header.length, apply: () => {} };
  }

  #decodeMsgpackRow(bytes: Uint8Array): RowOrNeededBytes {
    const body = bytes.subarray(1);
    const decoded = decodeMsgpackWithLength(body);
    if (decoded === undefined) return 1 + measureMsgpack(body);
    const length = 1 + decoded.length;
    return { length, apply: () => this.#restoreRow(getMessageType(bytes), decoded.value, length) };
  }

  #restoreRow(type: number, fields: MsgpackValue, rowBytes: number): void {
    const { consulReplay, keyReplay, jobReplay, tokens, snapshotRows } = this.#replay;
    // Consul's rows have the types of the messages that set them.
    const typeName =
      consulReplay === undefined ? NOMAD_ROW_TYPES[type] : CONSUL_MESSAGE_NAMES[type]?.replace(/^set /, '');
    addToBoundedTally(snapshotRows, typeName ?? `type ${type}`, rowBytes);
    if (consulReplay !== undefined) return consulReplay.restore({ type, fields });
    if (typeName === 'Job' && isMsgpackMap(fields)) jobReplay.restore(fields);
    if (typeName === 'ACLToken' && isMsgpackMap(fields)) tokens.add(decodeToken(fields));
    const variable = decodeNomadVariable(fields);
    if (variable === undefined) return;
    const { key, bytes, modifyIndex, ...details } = variable;
    keyReplay.restore(key, bytes, modifyIndex, details);
  }

  #decodeVaultRow(bytes: Uint8Array): RowOrNeededBytes {
    const varintLength = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (varintLength === 0) return bytes.length + 1;
    const messageLength = bytes.subarray(0, varintLength).reduceRight((sum, byte) => sum * 128 + (byte & 127), 0);
    const length = varintLength + messageLength;
    if (length > bytes.length) return length;
    const row = ProtoMessage.decode(bytes.subarray(varintLength, length));
    if (row === undefined) return 0;
    const key = row.getString(StorageEntry.key);
    const apply = () => {
      // `vault operator raft snapshot inspect` also groups by the first two segments.
      addToBoundedTally(this.#replay.snapshotRows, key.split('/', 2).join('/'), messageLength);
      // A row has no modify index, so pass 0.
      this.#replay.keyReplay.restore(key, row.getBytes(StorageEntry.value), 0n);
    };
    return { length, apply };
  }
}
