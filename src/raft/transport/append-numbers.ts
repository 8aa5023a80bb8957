import { allocateUnsafe, getUint64, setUint64 } from '../../lib/bytes.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import type { AppendEntries, AppendEntriesResponse, Response } from '../core/messages.ts';
import { logIndex, type NodeId, term } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';

/*
 * Each round of writes needs an AppendEntries and a response for every follower. On a stream, their numbers are binary
 * (uint64, little-endian), because JSON took a tenth of the processor time of a write over one connection.
 */

const NUMBER_BYTES = 8;

/** The message without its entries and without the leader, which is the sender. */
export function encodeAppendNumbers(message: AppendEntries): Uint8Array {
  const bytes = allocateUnsafe(4 * NUMBER_BYTES);
  setUint64(bytes, 0, message.term);
  setUint64(bytes, NUMBER_BYTES, message.prevLogIndex);
  setUint64(bytes, 2 * NUMBER_BYTES, message.prevLogTerm);
  setUint64(bytes, 3 * NUMBER_BYTES, message.leaderCommit);
  return bytes;
}

/** Undefined if the bytes are malformed. */
export function decodeAppendNumbers(
  bytes: Uint8Array,
  leaderId: NodeId,
  entries: readonly Entry[],
): AppendEntries | undefined {
  const messageTerm = getUint64(bytes, 0);
  const prevLogIndex = getUint64(bytes, NUMBER_BYTES);
  const prevLogTerm = getUint64(bytes, 2 * NUMBER_BYTES);
  const leaderCommit = getUint64(bytes, 3 * NUMBER_BYTES);
  const isValid =
    bytes.length === 4 * NUMBER_BYTES &&
    Math.max(messageTerm, prevLogTerm) <= Number.MAX_SAFE_INTEGER &&
    Math.max(prevLogIndex, leaderCommit) <= INDEX_MAX;
  if (!isValid) return undefined;
  return {
    type: 'appendEntries',
    term: term(messageTerm),
    leaderId,
    prevLogIndex: logIndex(prevLogIndex),
    prevLogTerm: term(prevLogTerm),
    entries,
    leaderCommit: logIndex(leaderCommit),
  };
}

/** Whether a follower has the entries and nothing else to say. Then the term is enough. */
export function isPlainSuccess(response: Response | null): response is AppendEntriesResponse {
  return (
    response?.type === 'appendEntriesResponse' &&
    response.success &&
    response.unapplied === undefined &&
    response.spareBytes === undefined
  );
}

export function encodeSuccess(response: AppendEntriesResponse): Uint8Array {
  const bytes = allocateUnsafe(NUMBER_BYTES);
  setUint64(bytes, 0, response.term);
  return bytes;
}

/** Undefined if the bytes are malformed. */
export function decodeSuccess(bytes: Uint8Array): AppendEntriesResponse | undefined {
  const responseTerm = getUint64(bytes, 0);
  if (bytes.length !== NUMBER_BYTES || responseTerm > Number.MAX_SAFE_INTEGER) return undefined;
  return { type: 'appendEntriesResponse', term: term(responseTerm), success: true };
}
