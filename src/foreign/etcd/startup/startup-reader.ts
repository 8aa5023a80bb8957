import type { ForeignFile } from '../../../inspect/model/log-format.ts';
import { areBytesEqual, EMPTY_BYTES, getUint32 } from '../../../lib/bytes.ts';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import { crc32c } from '../../../logfmt/crc.ts';
import { findDataEnd } from '../../../logfmt/resync.ts';
import { FileWindow, type ReadSteps } from '../../../logfmt/window.ts';
import { FieldReader, ProtoMessage } from '../../containers/protobuf.ts';
import {
  CONF_CHANGE_REMOVE_MEMBER,
  ENTRY_CONF_CHANGE,
  ENTRY_NORMAL,
  formatEtcdId,
  hasKnownRequestType,
} from '../format/describe-entry.ts';
import { isTornRecord } from '../format/find-record.ts';
import {
  ClusterVersionRequest,
  ConfChange,
  HardState,
  RaftEntry,
  RaftRequest,
  V2Request,
  WalEnvelope,
  WalMetadata,
  WalSnapshot,
} from '../format/messages.ts';
import { LENGTH_FIELD_BYTES } from '../format/wal-record.ts';

/** The types of WAL records. A state record holds the hard state and the commit index. */
const METADATA_RECORD = 1;
const ENTRY_RECORD = 2;
const STATE_RECORD = 3;
const CRC_RECORD = 4;
const SNAPSHOT_RECORD = 5;

interface DecodedRecord {
  readonly type: number;
  readonly crc: number;
  readonly data: Uint8Array;
  readonly endOffset: number;
}

/** A range of consecutive entries in one file. A later run overwrites entries with the same index. */
interface EntryRun {
  readonly file: string;
  readonly firstIndex: number;
  lastIndex: number;
}

/** The point at which etcd stops reading the WAL. */
export interface StopPoint {
  readonly file: string;
  readonly offset: number;
  /** The error with which etcd exits. If undefined, etcd truncates the WAL here and starts. */
  readonly error?: string;
  /** Whether nonzero data follows, which etcd would truncate. */
  readonly hasTrailingData?: boolean;
}

/** Reads a WAL like etcd 3.5 at startup (wal/decoder.go, wal.go). Unlike `WalReader`, it stops at the first error. */
export class StartupWalReader {
  readonly entryRuns: EntryRun[] = [];
  readonly snapshots: { readonly index: number; readonly term: number }[] = [];
  /** etcdserverpb.AlarmRequest, by the index of its entry. */
  readonly alarmRequests = new Map<number, Uint8Array>();
  /** The IDs of the members that the log's entries add, change or remove. */
  readonly changedMemberIds = new Set<string>();
  commitIndex = 0;
  stopPoint: StopPoint | undefined;
  /** The index of the entry that removes this member from its cluster; 0 if there is none. */
  selfRemovalIndex = 0;
  /** The index of the last entry whose command cannot be decoded; 0 if there is none. */
  undecodableIndex = 0;
  /** The index of the last request whose type no known version of etcd has; 0 if there is none. */
  unknownRequestIndex = 0;
  /** The last cluster version that an entry sets; empty if none does. */
  clusterVersion = '';
  #metadata = EMPTY_BYTES;
  #previousCrc = 0;

  /** The ID of the member that wrote the log; undefined if the log has no valid beginning. */
  get memberId(): string | undefined {
    const metadata = this.#metadata.length > 0 ? ProtoMessage.decode(this.#metadata) : undefined;
    return metadata && formatEtcdId(metadata.getUint64(WalMetadata.nodeId));
  }

  /** Reads one WAL file. Call it for each file in order. */
  *read({ name, fileBytes, isLast }: ForeignFile): ReadSteps<void> {
    const window = new FileWindow(fileBytes, SCAN_CHUNK_BYTES);
    let offset = 0;
    while (this.stopPoint === undefined) {
      const record = yield* this.#readRecord(window, offset, isLast);
      if (record === 'end' && !isLast) return;
      const error = typeof record === 'string' ? record : this.#acceptRecord(record, name);
      if (typeof record !== 'string' && error === undefined) offset = record.endOffset;
      // etcd truncates the last file here and starts. Any other error makes it exit.
      else if (isLast && (error === 'end' || error === 'unexpected EOF'))
        this.stopPoint = { file: name, offset, hasTrailingData: (yield* findDataEnd(window, offset)) > offset };
      else this.stopPoint = { file: name, offset, error: error ?? '' };
    }
  }

  /** Returns the record at `offset`, `end` if the file has no more records, or the error message of etcd's decoder. */
  *#readRecord(window: FileWindow, offset: number, isLast: boolean): ReadSteps<DecodedRecord | string> {
    if (offset === window.fileBytes) return 'end';
    if (!(yield* window.load(offset, LENGTH_FIELD_BYTES))) return 'unexpected EOF';
    const lowWord = getUint32(window.bytes, offset - window.chunkOffset);
    const highWord = getUint32(window.bytes, offset - window.chunkOffset + 4);
    if (lowWord === 0 && highWord === 0) return 'end';
    // The low 56 bits are the record's length. If the top bit is set, bits 56 to 58 count the padding bytes.
    const length = (highWord & 0xff_ffff) * 2 ** 32 + lowWord;
    const padding = highWord >= 2 ** 31 ? (highWord >>> 24) & 7 : 0;
    const endOffset = offset + LENGTH_FIELD_BYTES + length + padding;
    if (endOffset > window.fileBytes || !(yield* window.load(offset, endOffset - offset))) return 'unexpected EOF';
    const start = offset - window.chunkOffset + LENGTH_FIELD_BYTES;
    const reader = new FieldReader(window.bytes, start, start + length);
    let type = 0;
    let crc = 0;
    let data = EMPTY_BYTES;
    for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
      if (field === WalEnvelope.type) type = reader.readNumber();
      else if (field === WalEnvelope.crc) crc = reader.readNumber();
      else if (field === WalEnvelope.data) data = reader.readBytes();
      else reader.skip();
    }
    const isValid = reader.isValid && (type === CRC_RECORD || crc32c(data, this.#previousCrc) === crc);
    if (isValid) return { type, crc, data, endOffset };
    if (reader.isTruncated || (isLast && (yield* isTornRecord(window, offset)))) return 'unexpected EOF';
    return reader.isValid ? 'walpb: crc mismatch' : 'proto: cannot parse';
  }

  /** Processes a decoded record. Returns etcd's error message if etcd would reject it, otherwise undefined. */
  #acceptRecord({ type, crc, data }: DecodedRecord, file: string): string | undefined {
    if (type === CRC_RECORD && this.#previousCrc !== 0 && crc !== this.#previousCrc) return 'wal: crc mismatch';
    this.#previousCrc = crc;
    if (type === CRC_RECORD) return undefined;
    if (type === ENTRY_RECORD) return this.#acceptEntry(data, file);
    const message = ProtoMessage.decode(data);
    if (message === undefined) return 'proto: cannot parse';
    if (type === STATE_RECORD) this.commitIndex = Number(message.getUint64(HardState.commit));
    else if (type === SNAPSHOT_RECORD)
      this.snapshots.push({
        index: Number(message.getUint64(WalSnapshot.index)),
        term: Number(message.getUint64(WalSnapshot.term)),
      });
    else if (type !== METADATA_RECORD) return `unexpected block type ${type}`;
    else if (this.#metadata.length > 0 && !areBytesEqual(this.#metadata, data))
      return 'wal: conflicting metadata found';
    else this.#metadata = data.slice();
    return undefined;
  }

  #acceptEntry(data: Uint8Array, file: string): string | undefined {
    const reader = new FieldReader(data);
    let type = 0;
    let index = 0;
    let content = EMPTY_BYTES;
    for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
      if (field === RaftEntry.type) type = reader.readNumber();
      else if (field === RaftEntry.index) index = reader.readNumber();
      else if (field === RaftEntry.data) content = reader.readBytes();
      else reader.skip();
    }
    if (!reader.isValid) return 'proto: cannot parse';
    const run = this.entryRuns.at(-1);
    if (run?.file === file && run.lastIndex + 1 === index) run.lastIndex = index;
    else this.entryRuns.push({ file, firstIndex: index, lastIndex: index });
    // An entry at or below `selfRemovalIndex` means that a new leader has overwritten the removal.
    if (index <= this.selfRemovalIndex) this.selfRemovalIndex = 0;
    if (index <= this.undecodableIndex) this.undecodableIndex = 0;
    if (index <= this.unknownRequestIndex) this.unknownRequestIndex = 0;
    const command = ProtoMessage.decode(content);
    if (type === ENTRY_NORMAL && content.length > 0 && command !== undefined && !hasKnownRequestType(command))
      this.unknownRequestIndex = index;
    if (command?.has(RaftRequest.alarm)) this.alarmRequests.set(index, command.getBytes(RaftRequest.alarm).slice());
    else this.alarmRequests.delete(index);
    if (command === undefined) this.undecodableIndex = index;
    else if (type !== ENTRY_CONF_CHANGE) this.clusterVersion = findClusterVersion(command) ?? this.clusterVersion;
    else this.#acceptMembershipChange(command, index);
    return undefined;
  }

  #acceptMembershipChange(change: ProtoMessage, index: number): void {
    const id = formatEtcdId(change.getUint64(ConfChange.nodeId));
    this.changedMemberIds.add(id);
    if (change.getUint64(ConfChange.type) === CONF_CHANGE_REMOVE_MEMBER && id === this.memberId)
      this.selfRemovalIndex = index;
  }
}

/** Since 3.6, a request of its own sets the version. Before, a v2 request does. */
function findClusterVersion(request: ProtoMessage): string | undefined {
  if (request.has(RaftRequest.clusterVersionSet))
    return request.getMessage(RaftRequest.clusterVersionSet)?.getString(ClusterVersionRequest.version);
  return request.has(V2Request.path) && request.getString(V2Request.path) === '/0/version'
    ? request.getString(V2Request.value)
    : undefined;
}

/** Returns etcd's last index after it loads a snapshot and the WAL files from `startFile` on. Undefined at a gap. */
export function findLastEntryIndex(
  runs: readonly EntryRun[],
  snapshotIndex: number,
  startFile: string,
): number | undefined {
  let lastIndex = snapshotIndex;
  for (const run of runs) {
    const firstIndex = Math.max(run.firstIndex, snapshotIndex + 1);
    if (run.file < startFile || run.lastIndex < firstIndex) continue;
    if (firstIndex > lastIndex + 1) return undefined;
    lastIndex = run.lastIndex;
  }
  return lastIndex;
}
