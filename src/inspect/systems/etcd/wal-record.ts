import { getUint32 } from '../../../lib/bytes.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';

/**
 * The size of a record header in etcd's write-ahead log. Records are little-endian and aligned to 8 bytes
 * (wal/encoder.go):
 *
 * | bytes | field   |                                                                           |
 * |-------|---------|---------------------------------------------------------------------------|
 * | 0..7  | LENGTH  | length of RECORD                                                          |
 * | 7     | PADDING | 0x80 + the number of zeros after RECORD, or 0 if there are none           |
 * | 8..   | RECORD  | protobuf: type = 1, crc = 2, data = 3. Records of type `crc` have no data |
 *
 * `crc` is the CRC-32C of the data of all records so far, so records can only be verified in order.
 */
const HEADER_BYTES = 8;

/** The number of bytes needed to decode the header and the fields of RECORD that precede its data. */
export const RECORD_HEAD_BYTES = 24;

/**
 * The size limit of a record's data: members do not send each other longer messages. Below this limit, etcd 3.5.5 and
 * later reads any record that fits in its file.
 */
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
  /** The length of the record, including its header and padding. */
  readonly bytes: number;
  /** Whether LENGTH and PADDING match the actual size of RECORD. */
  readonly hasValidLength: boolean;
}

/**
 * Decodes the start of the record at `offset`, or returns undefined if RECORD is invalid. Verifies neither the
 * checksum nor the data.
 */
export function decodeRecordHead(bytes: Uint8Array, offset: number): RecordHead | undefined {
  // Check the tags of `type` and `crc` first, which rejects nearly every offset without a record.
  if (bytes[offset + HEADER_BYTES] !== 0x08 || bytes[offset + HEADER_BYTES + 2] !== 0x10) return undefined;
  const reader = new FieldReader(
    bytes,
    offset + HEADER_BYTES,
    Math.min(bytes.length, offset + RECORD_HEAD_BYTES),
  );
  reader.readTag();
  const type = RECORD_TYPES[reader.readNumber() - 1];
  reader.readTag();
  const crc = reader.readNumber();
  const hasData = type !== 'crc';
  const dataBytes = hasData && reader.readTag() === 3 ? reader.readLength() : 0;
  const isInvalid =
    type === undefined || !reader.isValid || crc > 0xffff_ffff || (dataBytes === 0) === hasData;
  if (isInvalid || dataBytes > DATA_BYTES_MAX) return undefined;
  const dataOffset = reader.offset - offset;
  const length = dataOffset + dataBytes - HEADER_BYTES;
  const padding = (8 - (length % 8)) % 8;
  const hasValidLength =
    getUint32(bytes, offset) === length &&
    getUint32(bytes, offset + 4) === (padding === 0 ? 0 : (0x80 + padding) * 2 ** 24);
  return {
    type,
    crc,
    dataOffset: dataOffset,
    dataBytes,
    bytes: HEADER_BYTES + length + padding,
    hasValidLength: hasValidLength,
  };
}

/** Whether `bytes` are the start of an etcd WAL file, which always starts with a `crc` record. */
export function isWalFile(bytes: Uint8Array): boolean {
  const head = decodeRecordHead(bytes, 0);
  return head?.type === 'crc' && head.hasValidLength;
}
