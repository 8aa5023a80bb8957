import { FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { decodeCallerName, decodePayload, type Payload, type PayloadKind } from '../../raft/model/entry.ts';
import type { ForeignPayload, LogEntry } from '../systems/foreign-entry.ts';

/** The meaning of an entry, whatever system has written it. */
export type AnyPayload = Payload | ForeignPayload;

export function payloadOf(frame: Pick<LogEntry, 'command' | 'foreign'>): AnyPayload {
  return frame.foreign?.payload ?? decodePayload(frame.command);
}

export function kindOf(payload: AnyPayload): PayloadKind {
  return payload.kind === 'foreign' ? payload.shownKind : payload.kind;
}

/** The wall clock of the leader, in milliseconds since 1970; undefined if the entry does not have it. */
export function timeOf(payload: AnyPayload): number | undefined {
  return 'timeMs' in payload ? payload.timeMs : undefined;
}

/** The name of the client that sent a command; undefined if it is not known. */
export function callerOf({ command, foreign }: Pick<LogEntry, 'command' | 'foreign'>): string | undefined {
  return foreign === undefined ? decodeCallerName(command) : undefined;
}

/** The length of the command in its file, also of a masked one. */
export function commandBytes({ command, foreign }: Pick<LogEntry, 'command' | 'foreign'>): number {
  return foreign?.dataBytes ?? command.length;
}

/** What an entry takes in its file, with its header. */
export function storedBytes({ command, foreign }: Pick<LogEntry, 'command' | 'foreign'>): number {
  return foreign?.recordBytes ?? FRAME_HEADER_BYTES + command.length;
}
