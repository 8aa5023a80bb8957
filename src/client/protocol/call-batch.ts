// The bodies of `POST /raft/batch/commands` and `/raft/batch/queries`, and of their responses
// (docs/reference/http.md#batches). Each is a list of records: little-endian uint64 fields, the length of the body as a
// uint32, then the body.

import { allocateUnsafe, getUint32, getUint64, setUint32, setUint64 } from '../../lib/bytes.ts';

export interface BatchCall {
  /** The command's number in its session; 0 for a query. */
  readonly sequence: number;
  readonly body: Uint8Array;
}

/** The response that the call would have got on its own. `index` and `term` are 0 except for an applied command. */
export interface BatchOutcome {
  readonly status: number;
  readonly index: number;
  readonly term: number;
  readonly body: Uint8Array;
}

/** Tells the client to resend a query outside a batch: its response did not fit, or it failed unexpectedly. */
export const SEND_ALONE_STATUS = 0;

type BatchRecord<Field extends string> = Readonly<Record<Field, number>> & { readonly body: Uint8Array };

const FIELD_BYTES = 8;
const LENGTH_BYTES = 4;

class RecordFormat<Field extends string> {
  readonly #fields: readonly Field[];
  readonly headerBytes: number;

  constructor(fields: readonly Field[]) {
    this.#fields = fields;
    this.headerBytes = fields.length * FIELD_BYTES + LENGTH_BYTES;
  }

  encode(records: readonly BatchRecord<Field>[]): Uint8Array {
    const bytes = allocateUnsafe(records.reduce((total, { body }) => total + this.headerBytes + body.length, 0));
    let offset = 0;
    for (const record of records) {
      for (const [position, field] of this.#fields.entries())
        setUint64(bytes, offset + position * FIELD_BYTES, record[field]);
      offset += this.headerBytes;
      setUint32(bytes, offset - LENGTH_BYTES, record.body.length);
      bytes.set(record.body, offset);
      offset += record.body.length;
    }
    return bytes;
  }

  /** Counts the records, or those with this value in their first field, without decoding them. */
  count(bytes: Uint8Array, firstField?: number): number {
    let count = 0;
    for (let offset = 0; offset + this.headerBytes <= bytes.length;) {
      if (firstField === undefined || getUint64(bytes, offset) === firstField) count++;
      offset += this.headerBytes + getUint32(bytes, offset + this.headerBytes - LENGTH_BYTES);
    }
    return count;
  }

  /** Returns undefined if the last record is incomplete. The bodies are views of `bytes`. */
  decode(bytes: Uint8Array): BatchRecord<Field>[] | undefined {
    const records: BatchRecord<Field>[] = [];
    for (let offset = 0; offset < bytes.length;) {
      const bodyStart = offset + this.headerBytes;
      const bodyEnd = bodyStart + getUint32(bytes, bodyStart - LENGTH_BYTES);
      if (bodyEnd > bytes.length) return undefined;
      const record: Record<string, unknown> = { body: bytes.subarray(bodyStart, bodyEnd) };
      for (const [position, field] of this.#fields.entries())
        record[field] = getUint64(bytes, offset + position * FIELD_BYTES);
      records.push(record as BatchRecord<Field>);
      offset = bodyEnd;
    }
    return records;
  }
}

export const BATCH_CALLS = new RecordFormat(['sequence']);
export const BATCH_OUTCOMES = new RecordFormat(['status', 'index', 'term']);
