import { concatBytes } from '../../../lib/bytes.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignPayload, LogEntry } from '../foreign-entry.ts';
import { ForeignDetails } from '../foreign-entry.ts';
import { decodeHashicorpPayload } from './describe-entry.ts';
import type { RaftLog } from './raft-log.ts';

/** The limit on the buffered chunks of incomplete commands. Consul and Vault reject commands far below this size. */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;

/** The offset, size and checksum of an entry's record in its file. */
export interface RecordInfo {
  readonly offset: number;
  readonly recordBytes: number;
  readonly crc?: number;
}

/**
 * Identifies the chunk of a command that an entry contains: number `sequence` (from 0) of `count`. This is ChunkInfo
 * of hashicorp/go-raftchunking, stored in the entry's extensions.
 */
interface ChunkInfo {
  readonly commandId: bigint;
  readonly sequence: number;
  readonly count: number;
}

/**
 * Reassembles chunked commands. Consul and Vault split a command of more than 512 KiB across several entries and
 * apply it at the last one. They discard incomplete commands when the term changes.
 */
export class ChunkAssembler {
  readonly #chunksByCommandId = new Map<bigint, Map<number, Uint8Array>>();
  #term = 0n;
  #bufferedBytes = 0;

  /**
   * Converts a stored entry to a `LogEntry`. Entries must be passed in log order. The payload of a command's last
   * chunk describes the complete command.
   */
  toEntry(log: RaftLog, { offset, recordBytes, crc }: RecordInfo): LogEntry {
    const { index, term, data } = log;
    const chunk = decodeChunkInfo(log);
    const completeCommand = chunk === undefined ? data : this.#addChunk(chunk, log);
    const decodePayload = () => {
      if (completeCommand === undefined) return createChunkPayload(log, chunk);
      return {
        ...decodeHashicorpPayload({ ...log, data: completeCommand }),
        ...(chunk === undefined ? {} : { whole: completeCommand }),
      };
    };
    const foreign = new ForeignDetails(decodePayload, recordBytes, { crc, splitCommandId: chunk?.commandId });
    return { offset, index, term, command: data, foreign };
  }

  /** Buffers a chunk. Returns the complete command if this was its last missing chunk. */
  #addChunk({ commandId, sequence, count }: ChunkInfo, { term, data }: RaftLog): Uint8Array | undefined {
    if (term !== this.#term || this.#bufferedBytes > BUFFERED_BYTES_MAX) {
      this.#chunksByCommandId.clear();
      this.#bufferedBytes = 0;
    }
    this.#term = term;
    const chunks = this.#chunksByCommandId.get(commandId) ?? new Map<number, Uint8Array>();
    this.#chunksByCommandId.set(commandId, chunks.set(sequence, data));
    this.#bufferedBytes += data.length;
    if (chunks.size < count) return undefined;
    this.#chunksByCommandId.delete(commandId);
    const inOrder = [...chunks].sort(([a], [b]) => a - b).map(([, bytes]) => bytes);
    const completeCommand = concatBytes(inOrder);
    this.#bufferedBytes -= completeCommand.length;
    return completeCommand;
  }
}

function decodeChunkInfo({ extensions }: RaftLog): ChunkInfo | undefined {
  const info = extensions.length === 0 ? undefined : ProtoMessage.decode(extensions);
  if (info === undefined || info.fieldNumbers.some((field) => field > 4)) return undefined;
  const chunk = {
    commandId: info.getUint64(1),
    sequence: Number(info.getUint64(2)),
    count: Number(info.getUint64(3)),
  };
  return chunk.sequence < chunk.count ? chunk : undefined;
}

function createChunkPayload({ timeMs }: RaftLog, chunk: ChunkInfo | undefined): ForeignPayload {
  const description = chunk === undefined ? '' : `part ${chunk.sequence + 1} of ${chunk.count} of a command`;
  return {
    kind: 'foreign',
    shownKind: 'command',
    words: description,
    changes: [],
    whole: null,
    ...(timeMs === undefined ? {} : { timeMs }),
  };
}
