// Decodes the start of a record in the write-ahead log (WAL) of etcd.

import { getUint32 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { WalEnvelope } from './messages.ts';

/**
 * The size of the length field that starts a WAL record. Records are little-endian and aligned to 8 bytes
 * (wal/encoder.go):
 *
 * - Bytes 0 to 6, LENGTH: the length of RECORD.
 * - Byte 7, PADDING: 0x80 + the number of zeros after RECORD, or 0 if there are none.
 * - From byte 8, RECORD: protobuf with type = 1, crc = 2, data = 3. Records of type `crc` have no data.
 *
 * The `crc` field is the CRC-32C of the data of all records so far, so records can only be verified in order.
 */
export const LENGTH_FIELD_BYTES = 8;

/** The number of bytes needed to decode a `RecordHead`. */
export const RECORD_HEAD_BYTES = 24;

/** etcd's limit on a message between members. It serves as the record limit: etcd 3.5.5+ checks only the file size. */
const DATA_BYTES_MAX = 512 * 1024 * 1024;

const RECORD_TYPES = ['metadata', 'entry', 'state', 'crc', 'snapshot'] as const;
export type RecordType = (typeof RECORD_TYPES)[number];

/** The decoded start of a WAL record: everything except its data. */
export interface RecordHead {
  readonly type: RecordType;
  readonly crc: number;
  /** The offset of the data from the start of the record. */
  readonly dataOffset: number;
  readonly dataBytes: number;
  /** The size of the entire record, including its length field and padding. */
  readonly recordBytes: number;
  /** Whether the length field matches the actual size of the protobuf message. */
  readonly hasValidLength: boolean;
}

/** Decodes the start of the record at `offset`; undefined if it is malformed. Does not verify the checksum. */
export function decodeRecordHead(bytes: Uint8Array, offset: number): RecordHead | undefined {
  // First check the protobuf tags of `type` (0x08) and `crc` (0x10). This rejects nearly every offset without a record.
  if (bytes[offset + LENGTH_FIELD_BYTES] !== 0x08 || bytes[offset + LENGTH_FIELD_BYTES + 2] !== 0x10) return undefined;
  const reader = new FieldReader(
    bytes,
    offset + LENGTH_FIELD_BYTES,
    Math.min(bytes.length, offset + RECORD_HEAD_BYTES),
  );
  reader.readFieldNumber();
  const type = RECORD_TYPES[reader.readNumber() - 1];
  reader.readFieldNumber();
  const crc = reader.readNumber();
  const shouldHaveData = type !== 'crc';
  const dataBytes = shouldHaveData && reader.readFieldNumber() === WalEnvelope.data ? reader.readLength() : 0;
  const isInvalid = type === undefined || !reader.isValid || crc > 0xffff_ffff || (dataBytes === 0) === shouldHaveData;
  if (isInvalid || dataBytes > DATA_BYTES_MAX) return undefined;
  const dataOffset = reader.offset - offset;
  const messageBytes = dataOffset + dataBytes - LENGTH_FIELD_BYTES;
  const padding = (8 - (messageBytes % 8)) % 8;
  const hasValidLength =
    getUint32(bytes, offset) === messageBytes &&
    getUint32(bytes, offset + 4) === (padding === 0 ? 0 : (0x80 + padding) * 2 ** 24);
  return {
    type,
    crc,
    dataOffset,
    dataBytes,
    recordBytes: LENGTH_FIELD_BYTES + messageBytes + padding,
    hasValidLength,
  };
}

/** Whether `bytes` are the start of an etcd WAL file, which always starts with a `crc` record. */
export function isWalFile(bytes: Uint8Array): boolean {
  const head = decodeRecordHead(bytes, 0);
  return head?.type === 'crc' && head.hasValidLength;
}
