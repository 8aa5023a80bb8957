import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import { ForeignDetails } from '../../../inspect/model/foreign-entry.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { decodeEtcdPayload, ENTRY_CONF_CHANGE } from './describe-entry.ts';
import { RaftEntry } from './messages.ts';
import type { RecordHead } from './wal-record.ts';

/** Decodes the data of a WAL record of type `entry` (raftpb.Entry). Returns undefined if the data is invalid. */
export function decodeWalEntry(
  data: Uint8Array,
  offset: number,
  { recordBytes, crc }: Pick<RecordHead, 'recordBytes' | 'crc'>,
): LogEntry | undefined {
  const reader = new FieldReader(data);
  let entryType = 0;
  let term = 0n;
  let index = 0n;
  let command = EMPTY_BYTES;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === RaftEntry.type) entryType = reader.readNumber();
    else if (field === RaftEntry.term) term = reader.readUint64();
    else if (field === RaftEntry.index) index = reader.readUint64();
    else if (field === RaftEntry.data) command = reader.readBytes();
    else reader.skip();
  }
  const isEmpty = command.length === 0;
  // The highest raftpb.EntryType is 2 (EntryConfChangeV2).
  if (!reader.isValid || index === 0n || term === 0n || entryType > 2 || (isEmpty && entryType === ENTRY_CONF_CHANGE))
    return undefined;
  const foreign = new ForeignDetails(() => decodeEtcdPayload(entryType, command), recordBytes, { crc });
  return { offset, index, term, command, foreign };
}
