// Accessors for entries of both native logs (this project's) and foreign logs (etcd, Consul, Nomad, Vault).

import { isSparedKey } from '../../../lib/reserved-prefix.ts';
import { FRAME_HEADER_BYTES } from '../../../logfmt/frame.ts';
import { getOperation } from '../../../machines/kv/operations.ts';
import type { KvCommand } from '../../../machines/kv/protocol.ts';
import { decodeCallerName, decodePayload, type Payload, type PayloadKind } from '../../../raft/model/entry.ts';
import type { Write } from '../../../raft/model/transaction.ts';
import type { EntryContent, ForeignPayload, RequestedChange } from '../../model/foreign-entry.ts';

export type AnyPayload = Payload | ForeignPayload;

export function decodeEntryPayload(entry: EntryContent): AnyPayload {
  return entry.foreign?.payload ?? decodePayload(entry.command);
}

/** Returns the kind to display. A foreign entry is shown as the native kind that corresponds to it. */
export function getPayloadKind(payload: AnyPayload): PayloadKind {
  return payload.kind === 'foreign' ? payload.shownKind : payload.kind;
}

/** Returns the leader's wall-clock time in Unix milliseconds; undefined if the entry has no timestamp. */
export function getPayloadTimeMs(payload: AnyPayload): number | undefined {
  return 'timeMs' in payload ? payload.timeMs : undefined;
}

/** Returns the name of the client that sent a command; undefined if unknown. */
export function findEntryCaller({ command, foreign }: EntryContent): string | undefined {
  return foreign === undefined ? decodeCallerName(command) : foreign.payload.caller;
}

/** Returns the size of the command on disk in bytes, even if its secrets have been masked. */
export function getCommandSize({ command, foreign }: EntryContent): number {
  return foreign?.unmaskedBytes ?? command.length;
}

/** Returns the size of the entry on disk in bytes, including its header. */
export function getEntrySizeOnDisk({ command, foreign }: EntryContent): number {
  return foreign?.recordBytes ?? FRAME_HEADER_BYTES + command.length;
}

/** Lists the changes that a command for several keys makes if it succeeds. Empty for other commands. */
export function listTransactionChanges(command: KvCommand | null): readonly RequestedChange[] {
  if (command?.op === 'expireKeys') return command.keys.map((key) => ({ op: command.op, key, value: '' }));
  if (command?.op === 'deletePrefix') return [toRequestedChange(command)];
  return command?.op === 'txn' ? command.changes.map(toRequestedChange) : [];
}

function toRequestedChange(change: Write): RequestedChange {
  if ('key' in change) return { op: change.op, key: change.key, value: getOperation(change).getNewValue(change) ?? '' };
  const { op, prefix } = change;
  return { op, key: prefix, value: '', isInDeletedRange: (key) => key.startsWith(prefix) && !isSparedKey(key, prefix) };
}
