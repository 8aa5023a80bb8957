import { getUint32 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';

/**
 * A record of etcd's write-ahead log, little-endian and aligned to 8 bytes (wal/encoder.go):
 *
 * | bytes | field   |                                                                                   |
 * |-------|---------|-----------------------------------------------------------------------------------|
 * | 0..7  | LENGTH  | of RECORD                                                                         |
 * | 7     | PADDING | 0x80 + the number of zeros after RECORD, or 0 if there are none                   |
 * | 8..   | RECORD  | Protocol Buffers: type = 1, crc = 2, data = 3. Records of type `crc` have no data |
 *
 * `crc` is the CRC-32C of the data of all records so far, so it can only be checked in order.
 */
const HEADER_BYTES = 8;

/** Enough for the header and for RECORD up to its data. */
export const RECORD_HEAD_BYTES = 24;

/** Members do not send each other longer messages. Up to there, etcd since 3.5.5 reads all that its file can have. */
const DATA_BYTES_MAX = 512 * 1024 * 1024;

const TYPES = ['metadata', 'entry', 'state', 'crc', 'snapshot'] as const;
export type RecordType = (typeof TYPES)[number];

/** What the first bytes of a record say. */
export interface RecordHead {
  readonly type: RecordType;
  readonly crc: number;
  /** From the start of the record. */
  readonly dataAt: number;
  readonly dataBytes: number;
  /** The length of the record, with its header and its padding. */
  readonly bytes: number;
  /** LENGTH and PADDING agree with RECORD. */
  readonly isSound: boolean;
}

/** Undefined if RECORD is invalid. Neither its checksum nor its data are checked. */
export function recordHeadAt(bytes: Uint8Array, at: number): RecordHead | undefined {
  // Nearly every offset without a record ends here.
  if (bytes[at + HEADER_BYTES] !== 0x08 || bytes[at + HEADER_BYTES + 2] !== 0x10) return undefined;
  const reader = new FieldReader(bytes, at + HEADER_BYTES, Math.min(bytes.length, at + RECORD_HEAD_BYTES));
  reader.readTag();
  const type = TYPES[reader.readNumber() - 1];
  reader.readTag();
  const crc = reader.readNumber();
  const hasData = type !== 'crc';
  const dataBytes = hasData && reader.readTag() === 3 ? reader.readLength() : 0;
  const isInvalid =
    type === undefined || !reader.isValid || crc > 0xffff_ffff || (dataBytes === 0) === hasData;
  if (isInvalid || dataBytes > DATA_BYTES_MAX) return undefined;
  const dataAt = reader.offset - at;
  const length = dataAt + dataBytes - HEADER_BYTES;
  const padding = (8 - (length % 8)) % 8;
  const isSound =
    getUint32(bytes, at) === length &&
    getUint32(bytes, at + 4) === (padding === 0 ? 0 : (0x80 + padding) * 2 ** 24);
  return { type, crc, dataAt, dataBytes, bytes: HEADER_BYTES + length + padding, isSound };
}

/** Whether some bytes are the start of a log of etcd: each file begins with a checksum. */
export function isWal(bytes: Uint8Array): boolean {
  const head = recordHeadAt(bytes, 0);
  return head?.type === 'crc' && head.isSound;
}
