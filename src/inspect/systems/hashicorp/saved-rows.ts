import { concatBytes, EMPTY_BYTES } from '../../../lib/bytes.ts';
import {
  decodeMsgpackPrefix,
  isMsgpackMap,
  type MsgpackValue,
  measureMsgpack,
} from '../../../logfmt/containers/msgpack.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignReplay, ReplayStart } from '../foreign-replay.ts';
import { ConsulReplay } from './consul/replay.ts';
import { messageType } from './message.ts';
import { variableIn } from './nomad/words.ts';
import { ProgramReplay } from './program-replay.ts';
import { KeyReplay } from './replay.ts';

/** A row at the start of some bytes, or how many bytes are necessary to read it. */
type Row = { readonly length: number; readonly take: () => void } | number;

/** The first field of a message, if it has a length: the key in a row of Vault. */
const FIRST_FIELD = 0x0a;

/**
 * Reads the state in a snapshot, which comes in pieces. Consul and Nomad write a header in MessagePack, then rows, each a byte for
 * its type and its fields in MessagePack. Vault writes rows in Protocol Buffers, each behind its length.
 */
export class SavedRows {
  readonly #start: ReplayStart;
  readonly #keys: KeyReplay;
  #consul: ConsulReplay | undefined;
  #rest: Uint8Array = EMPTY_BYTES;
  #needed = 1;
  #row: ((bytes: Uint8Array) => Row) | undefined;
  #isDamaged = false;

  constructor(isWanted: (key: string) => boolean) {
    this.#start = { isWhole: true, isWanted };
    this.#keys = new KeyReplay(this.#start);
  }

  /** The state, from which the log continues; undefined if what came is not all of it. */
  get replay(): ForeignReplay | undefined {
    const isWhole = this.#row !== undefined && !this.#isDamaged && this.#rest.length === 0;
    return isWhole ? new ProgramReplay(this.#start, { consul: this.#consul, keys: this.#keys }) : undefined;
  }

  add(piece: Uint8Array): void {
    let rest = this.#rest.length === 0 ? piece : concatBytes([this.#rest, piece]);
    while (rest.length >= this.#needed && !this.#isDamaged) {
      const row = this.#row?.(rest) ?? this.#begin(rest);
      if (typeof row === 'number') {
        this.#needed = row;
        this.#isDamaged = row <= rest.length;
      } else {
        row.take();
        rest = rest.subarray(row.length);
        this.#needed = 1;
      }
    }
    this.#rest = this.#isDamaged ? EMPTY_BYTES : rest;
  }

  #begin(bytes: Uint8Array): Row {
    const lengthBytes = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (lengthBytes === 0 || lengthBytes === bytes.length) return bytes.length + 1;
    if (bytes[lengthBytes] === FIRST_FIELD) {
      this.#row = (rest) => this.#vaultRow(rest);
      return this.#row(bytes);
    }
    const header = decodeMsgpackPrefix(bytes);
    if (header === undefined) return measureMsgpack(bytes);
    this.#row = (rest) => this.#typedRow(rest);
    // That of Nomad is empty.
    if (isMsgpackMap(header.value) && header.value.has('LastIndex'))
      this.#consul = new ConsulReplay(this.#start);
    return { length: header.length, take: () => {} };
  }

  #typedRow(bytes: Uint8Array): Row {
    const body = bytes.subarray(1);
    const found = decodeMsgpackPrefix(body);
    if (found === undefined) return 1 + measureMsgpack(body);
    return { length: 1 + found.length, take: () => this.#take(messageType(bytes), found.value) };
  }

  #take(type: number, fields: MsgpackValue): void {
    if (this.#consul !== undefined) return this.#consul.restore({ type, fields });
    const variable = variableIn(fields);
    if (variable !== undefined) this.#keys.restore(variable.key, variable.bytes, variable.index);
  }

  #vaultRow(bytes: Uint8Array): Row {
    const lengthBytes = bytes.findIndex((byte) => byte < 0x80) + 1;
    if (lengthBytes === 0) return bytes.length + 1;
    const rowBytes = bytes.subarray(0, lengthBytes).reduceRight((sum, byte) => sum * 128 + (byte & 127), 0);
    const length = lengthBytes + rowBytes;
    if (length > bytes.length) return length;
    const entry = ProtoMessage.decode(bytes.subarray(lengthBytes, length));
    const take = () => entry && this.#keys.restore(entry.getString(1), entry.getBytes(2), 0n);
    return entry === undefined ? 0 : { length, take };
  }
}
