import { concatBytes } from '../../../lib/bytes.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignPayload, LogEntry } from '../foreign-entry.ts';
import { ForeignPart } from '../foreign-entry.ts';
import type { RaftLog } from './raft-log.ts';
import { payloadOf } from './words.ts';

/** The parts that are kept to complete their commands. Programs refuse much shorter ones. */
const KEPT_BYTES_MAX = 64 * 1024 * 1024;

/** Where an entry is in its file, and what it takes there. */
export interface Place {
  readonly offset: number;
  readonly recordBytes: number;
  readonly crc?: number;
}

/** Which part of a command an entry has (ChunkInfo of hashicorp/go-raftchunking). */
interface Part {
  readonly command: bigint;
  readonly number: number;
  readonly count: number;
}

/**
 * Puts commands together. Consul and Vault write one of more than 512 KiB in several entries, and carry it out at the last
 * of them. They forget unfinished ones when the term changes.
 */
export class Parts {
  readonly #commands = new Map<bigint, Map<number, Uint8Array>>();
  #term = 0n;
  #keptBytes = 0;

  /** Entries must come in their order. The last part of a command describes all of it. */
  entry(log: RaftLog, { offset, recordBytes, crc }: Place): LogEntry {
    const { index, term, data } = log;
    const part = partIn(log);
    const whole = part === undefined ? data : this.#add(part, log);
    const payload = () => {
      if (whole === undefined) return partPayload(log, part);
      return { ...payloadOf({ ...log, data: whole }), ...(part === undefined ? {} : { whole }) };
    };
    const foreign = new ForeignPart(payload, recordBytes, { crc, partOf: part?.command });
    return { offset, index, term, command: data, foreign };
  }

  /** The whole command, if this is the last part that it lacked. */
  #add({ command, number, count }: Part, { term, data }: RaftLog): Uint8Array | undefined {
    if (term !== this.#term || this.#keptBytes > KEPT_BYTES_MAX) {
      this.#commands.clear();
      this.#keptBytes = 0;
    }
    this.#term = term;
    const parts = this.#commands.get(command) ?? new Map<number, Uint8Array>();
    this.#commands.set(command, parts.set(number, data));
    this.#keptBytes += data.length;
    if (parts.size < count) return undefined;
    this.#commands.delete(command);
    const inOrder = [...parts].sort(([a], [b]) => a - b).map(([, bytes]) => bytes);
    const whole = concatBytes(inOrder);
    this.#keptBytes -= whole.length;
    return whole;
  }
}

function partIn({ extensions }: RaftLog): Part | undefined {
  const info = extensions.length === 0 ? undefined : ProtoMessage.decode(extensions);
  if (info === undefined || info.fieldNumbers.some((field) => field > 4)) return undefined;
  const part = {
    command: info.getUint64(1),
    number: Number(info.getUint64(2)),
    count: Number(info.getUint64(3)),
  };
  return part.number < part.count ? part : undefined;
}

function partPayload({ timeMs }: RaftLog, part: Part | undefined): ForeignPayload {
  const words = part === undefined ? '' : `part ${part.number + 1} of ${part.count} of a command`;
  return {
    kind: 'foreign',
    shownKind: 'command',
    words,
    changes: [],
    whole: null,
    ...(timeMs === undefined ? {} : { timeMs }),
  };
}
