// Binary encoding of AppendEntries and its success response on a stream; all fields are little-endian uint64. Every
// batch of writes needs both messages for each follower. With a single client, encoding them as JSON costs a tenth of
// a write's CPU time.

import { allocateUnsafe, getUint64, setUint64 } from '../../lib/bytes.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import type { AppendEntries, AppendEntriesResponse, Response } from '../core/messages.ts';
import { logIndex, type NodeId, term } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';

const UINT64_BYTES = 8;

/** Encodes the numeric fields. The entries are sent separately, and the leader is implied by the sender. */
export function encodeAppendHeader(message: AppendEntries): Uint8Array {
  const bytes = allocateUnsafe(4 * UINT64_BYTES);
  setUint64(bytes, 0, message.term);
  setUint64(bytes, UINT64_BYTES, message.prevLogIndex);
  setUint64(bytes, 2 * UINT64_BYTES, message.prevLogTerm);
  setUint64(bytes, 3 * UINT64_BYTES, message.leaderCommit);
  return bytes;
}

/** Returns undefined if the bytes are malformed. */
export function decodeAppendHeader(
  bytes: Uint8Array,
  leaderId: NodeId,
  entries: readonly Entry[],
): AppendEntries | undefined {
  const messageTerm = getUint64(bytes, 0);
  const prevLogIndex = getUint64(bytes, UINT64_BYTES);
  const prevLogTerm = getUint64(bytes, 2 * UINT64_BYTES);
  const leaderCommit = getUint64(bytes, 3 * UINT64_BYTES);
  const isValid =
    bytes.length === 4 * UINT64_BYTES &&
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

/** Whether a response is an AppendEntries success that carries only a term, and so fits `encodeAppendSuccess`. */
export function isPlainSuccess(response: Response | null): response is AppendEntriesResponse {
  return (
    response?.type === 'appendEntriesResponse' &&
    response.success &&
    response.unapplied === undefined &&
    response.spareBytes === undefined &&
    response.hasLostFiles === undefined &&
    response.unproven === undefined
  );
}

export function encodeAppendSuccess(response: AppendEntriesResponse): Uint8Array {
  return encodeInteger(response.term);
}

/** Returns undefined if the bytes are malformed. */
export function decodeAppendSuccess(bytes: Uint8Array): AppendEntriesResponse | undefined {
  const responseTerm = decodeInteger(bytes);
  if (responseTerm === undefined) return undefined;
  return { type: 'appendEntriesResponse', term: term(responseTerm), success: true };
}

export function encodeInteger(value: number): Uint8Array {
  const bytes = allocateUnsafe(UINT64_BYTES);
  setUint64(bytes, 0, value);
  return bytes;
}

/** Returns undefined if the bytes are not one safe integer. */
export function decodeInteger(bytes: Uint8Array): number | undefined {
  const value = bytes.length === UINT64_BYTES ? getUint64(bytes, 0) : undefined;
  return Number.isSafeInteger(value) ? value : undefined;
}
