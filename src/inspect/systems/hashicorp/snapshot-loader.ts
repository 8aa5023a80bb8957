import { concatBytes, EMPTY_BYTES } from '../../../lib/bytes.ts';
import {
  decodeMsgpackWithLength,
  isMsgpackMap,
  type MsgpackValue,
  measureMsgpack,
} from '../../../logfmt/containers/msgpack.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignReplay, ForeignReplayOptions } from '../foreign-replay.ts';
import { ConsulReplay } from './consul/replay.ts';
import { KeyReplay } from './key-replay.ts';
import { getMessageType } from './message.ts';
import { decodeNomadVariable } from './nomad/describe-command.ts';
import { ProgramReplay } from './program-replay.ts';

/**
 * A decoded row with its size in bytes and a function that applies it, or else the number of bytes needed to decode
 * it.
 */
type RowResult = { readonly length: number; readonly apply: () => void } | number;

/** The Protocol Buffers tag of a length-delimited field 1, which is the key in a Vault row. */
const VAULT_KEY_TAG = 0x0a;

/**
 * Loads the keys of a snapshot that is fed in chunks. Consul and Nomad write a MessagePack header and then rows, each
 * a type byte followed by MessagePack fields. Vault writes rows in Protocol Buffers, each preceded by its length as a
 * varint (whose last byte is below 0x80).
 */
export class SnapshotLoader {
  readonly #options: ForeignReplayOptions;
  readonly #keyReplay: KeyReplay;
  #consulReplay: ConsulReplay | undefined;
  #pendingBytes: Uint8Array = EMPTY_BYTES;
  #neededBytes = 1;
  #decodeRow: ((bytes: Uint8Array) => RowResult) | undefined;
  #isDamaged = false;

  constructor(isRequested: (key: string) => boolean) {
    this.#options = { isComplete: true, isRequested };
    this.#keyReplay = new KeyReplay(this.#options);
  }

  /** A replay that starts from the loaded state; undefined if the snapshot is incomplete or damaged. */
  get replay(): ForeignReplay | undefined {
    const isComplete = this.#decodeRow !== undefined && !this.#isDamaged && this.#pendingBytes.length === 0;
    return isComplete
      ? new ProgramReplay(this.#options, { consul: this.#consulReplay, keys: this.#keyReplay })
      : undefined;
  }

  feed(chunk: Uint8Array): void {
    let rest = this.#pendingBytes.length === 0 ? chunk : concatBytes([this.#pendingBytes, chunk]);
    while (rest.length >= this.#neededBytes && !this.#isDamaged) {
      const row = this.#decodeRow?.(rest) ?? this.#detectFormat(rest);
      if (typeof row === 'number') {
        this.#neededBytes = row;
        // A row that cannot be decoded although enough bytes are present is damaged.
        this.#isDamaged = row <= rest.length;
      } else {
        row.apply();
        rest = rest.subarray(row.length);
        this.#neededBytes = 1;
      }
    }
    this.#pendingBytes = this.#isDamaged ? EMPTY_BYTES : rest;
  }

  #detectFormat(bytes: Uint8Array): RowResult {
    const varintBytes = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (varintBytes === 0 || varintBytes === bytes.length) return bytes.length + 1;
    if (bytes[varintBytes] === VAULT_KEY_TAG) {
      this.#decodeRow = (rest) => this.#decodeVaultRow(rest);
      return this.#decodeRow(bytes);
    }
    const header = decodeMsgpackWithLength(bytes);
    if (header === undefined) return measureMsgpack(bytes);
    this.#decodeRow = (rest) => this.#decodeMsgpackRow(rest);
    // Only Consul's header has `LastIndex`. Nomad's is empty.
    if (isMsgpackMap(header.value) && header.value.has('LastIndex'))
      this.#consulReplay = new ConsulReplay(this.#options);
    return { length: header.length, apply: () => {} };
  }

  #decodeMsgpackRow(bytes: Uint8Array): RowResult {
    const body = bytes.subarray(1);
    const decoded = decodeMsgpackWithLength(body);
    if (decoded === undefined) return 1 + measureMsgpack(body);
    return {
      length: 1 + decoded.length,
      apply: () => this.#restoreRow(getMessageType(bytes), decoded.value),
    };
  }

  #restoreRow(type: number, fields: MsgpackValue): void {
    if (this.#consulReplay !== undefined) return this.#consulReplay.restore({ type, fields });
    const variable = decodeNomadVariable(fields);
    if (variable !== undefined) this.#keyReplay.restore(variable.key, variable.bytes, variable.index);
  }

  #decodeVaultRow(bytes: Uint8Array): RowResult {
    const varintBytes = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (varintBytes === 0) return bytes.length + 1;
    const rowBytes = bytes.subarray(0, varintBytes).reduceRight((sum, byte) => sum * 128 + (byte & 127), 0);
    const length = varintBytes + rowBytes;
    if (length > bytes.length) return length;
    const entry = ProtoMessage.decode(bytes.subarray(varintBytes, length));
    const apply = () => entry && this.#keyReplay.restore(entry.getString(1), entry.getBytes(2), 0n);
    return entry === undefined ? 0 : { length, apply };
  }
}
