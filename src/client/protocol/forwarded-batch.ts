// The body of `POST /raft/batch/forwarded` (docs/internals/protocol.md). Each command is encoded as in a log entry,
// which has room for its session and its caller. The response is that of a client's batch.

import { isValidCallerName } from '../../lib/caller-name.ts';
import { CALLER_NAME_BYTES_MAX } from '../../lib/limits.ts';
import { decodeCallerName, decodePayload, encodePayload } from '../../raft/model/entry.ts';
import type { ClientCommand } from '../../raft/service.ts';
import { BATCH_CALLS } from './call-batch.ts';

/** The most that a command takes in a batch besides its own bytes: its record, its caller and its session. */
export const COMMAND_OVERHEAD_BYTES_MAX: number = BATCH_CALLS.headerBytes + (10 + CALLER_NAME_BYTES_MAX) + 58;

export function encodeForwardedBatch(commands: readonly ClientCommand[]): Uint8Array {
  return BATCH_CALLS.encode(commands.map((command) => ({ sequence: 0, body: encodeCommand(command) })));
}

function encodeCommand({ command, place, caller }: ClientCommand): Uint8Array {
  return encodePayload(
    place === undefined ? { kind: 'command', command } : { kind: 'session', place, timeMs: 0, command },
    caller,
  );
}

/** Returns undefined for anything but a client's command. */
export function decodeForwardedCommand(bytes: Uint8Array): ClientCommand | undefined {
  const payload = decodePayload(bytes);
  const name = decodeCallerName(bytes);
  const caller = name !== undefined && isValidCallerName(name) ? name : undefined;
  if (payload.kind === 'command') return { command: payload.command, place: undefined, caller };
  return payload.kind === 'session' && 'timeMs' in payload
    ? { command: payload.command, place: payload.place, caller }
    : undefined;
}
