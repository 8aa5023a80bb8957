import type { ForeignPayload, LogEntry } from '../../inspect/model/foreign-entry.ts';
import { ForeignDetails } from '../../inspect/model/foreign-entry.ts';
import { concatBytes } from '../../lib/bytes.ts';
import { ProtoMessage } from '../containers/protobuf.ts';
import { decodeHashicorpPayload } from './describe-entry.ts';
import { ChunkInfo } from './messages.ts';
import type { HashicorpEntry } from './raft-log.ts';

/** The limit on the buffered chunks of incomplete commands. Consul and Vault reject commands far below this size. */
const BUFFERED_BYTES_MAX = 64 * 1024 * 1024;

export interface RecordInfo {
  readonly offset: number;
  readonly recordBytes: number;
}

/** ChunkInfo of hashicorp/go-raftchunking, from an entry's extensions. `chunkNumber` starts at 0. */
interface Chunk {
  readonly commandId: bigint;
  readonly chunkNumber: number;
  readonly chunkCount: number;
}

/**
 * Reassembles chunked commands. Consul and Vault split a command of more than 512 KiB across several entries and
 * apply it at the last one. They discard incomplete commands when the term changes.
 */
export class ChunkAssembler {
  readonly #chunksByCommandId = new Map<bigint, Map<number, Uint8Array>>();
  #term = 0n;
  #bufferedBytes = 0;

  /** Call this in log order. The entry with a command's last chunk gets the payload of the complete command. */
  toLogEntry(storedEntry: HashicorpEntry, { offset, recordBytes }: RecordInfo): LogEntry {
    const { index, term, data } = storedEntry;
    const chunk = decodeChunkInfo(storedEntry);
    const completeCommand = chunk && this.#addChunk(chunk, storedEntry);
    const decodePayload = (): ForeignPayload => {
      if (chunk === undefined) return decodeHashicorpPayload(storedEntry);
      if (completeCommand === undefined) return createChunkPayload(storedEntry, chunk);
      return { ...decodeHashicorpPayload({ ...storedEntry, data: completeCommand }), completeCommand };
    };
    const foreign = new ForeignDetails(decodePayload, recordBytes, { splitCommandId: chunk?.commandId });
    return { offset, index, term, command: data, foreign };
  }

  /** Buffers a chunk. Returns the complete command if this was its last missing chunk. */
  #addChunk({ commandId, chunkNumber, chunkCount }: Chunk, { term, data }: HashicorpEntry): Uint8Array | undefined {
    if (term !== this.#term || this.#bufferedBytes > BUFFERED_BYTES_MAX) {
      this.#chunksByCommandId.clear();
      this.#bufferedBytes = 0;
    }
    this.#term = term;
    const chunks = this.#chunksByCommandId.get(commandId) ?? new Map<number, Uint8Array>();
    this.#chunksByCommandId.set(commandId, chunks.set(chunkNumber, data));
    this.#bufferedBytes += data.length;
    if (chunks.size < chunkCount) return undefined;
    this.#chunksByCommandId.delete(commandId);
    const sortedChunks = [...chunks].sort(([a], [b]) => a - b).map(([, bytes]) => bytes);
    const completeCommand = concatBytes(sortedChunks);
    this.#bufferedBytes -= completeCommand.length;
    return completeCommand;
  }
}

/** Undefined if the entry is not a chunk. */
function decodeChunkInfo({ extensions }: HashicorpEntry): Chunk | undefined {
  const info = extensions.length === 0 ? undefined : ProtoMessage.decode(extensions);
  if (info === undefined || info.fieldNumbers.some((field) => field > ChunkInfo.nextExtensions)) return undefined;
  const chunk = {
    commandId: info.getUint64(ChunkInfo.commandId),
    chunkNumber: Number(info.getUint64(ChunkInfo.chunkNumber)),
    chunkCount: Number(info.getUint64(ChunkInfo.chunkCount)),
  };
  return chunk.chunkNumber < chunk.chunkCount ? chunk : undefined;
}

function createChunkPayload({ timeMs }: HashicorpEntry, { chunkNumber, chunkCount }: Chunk): ForeignPayload {
  const description = `part ${chunkNumber + 1} of ${chunkCount} of a command`;
  return { kind: 'foreign', shownKind: 'command', description, changes: [], completeCommand: null, timeMs };
}
