// Branded types for terms, indexes and ids. They are plain numbers and strings at run time, but the compiler keeps
// them apart.

import { AssertionFailure } from '../../lib/assert.ts';

declare const brand: unique symbol;

/** A term of Raft's logical clock (§5.1); 0 before the first election. */
export type Term = number & { readonly [brand]: 'Term' };

/** A position in the replicated log (§5.3). The first entry has index 1; 0 is the position before it. */
export type LogIndex = number & { readonly [brand]: 'LogIndex' };

/** A node's id: a uint64 from 1 to 2^64-1, as a decimal string, because a JavaScript number would round it. */
export type NodeId = string & { readonly [brand]: 'NodeId' };

/** The id of a client's session (dissertation 6.3): 128 random bits, as 32 hexadecimal digits. */
export type SessionId = string & { readonly [brand]: 'SessionId' };

const UINT64_MAX = 18446744073709551615n;

/** Converts a number to a `Term`. Asserts a non-negative safe integer, so validate external input first. */
export function term(value: number): Term {
  if (!Number.isSafeInteger(value) || value < 0) throw new AssertionFailure(`Not a term: ${value}`);
  return value as Term;
}

/**
 * Converts a number to a `LogIndex`. Asserts a non-negative safe integer, so validate external input first.
 *
 * @example
 * ```ts
 * const first = logIndex(1);
 * const next = logIndex(first + 1);
 * ```
 */
export function logIndex(value: number): LogIndex {
  if (!Number.isSafeInteger(value) || value < 0) throw new AssertionFailure(`Not a log index: ${value}`);
  return value as LogIndex;
}

/**
 * Converts a decimal string to a `NodeId`. Throws if it is not a valid ID.
 *
 * @example
 * ```ts
 * const id = nodeId('1');
 * const peer = { id, url: 'http://127.0.0.1:7001' };
 * ```
 */
export function nodeId(value: string): NodeId {
  const parsed = parseNodeId(value);
  if (parsed === undefined) throw new AssertionFailure(`Not a node id: ${value}`);
  return parsed;
}

/** Parses a node id in decimal, without a sign or leading zeros; undefined if it is invalid. */
export function parseNodeId(value: string): NodeId | undefined {
  if (!/^[1-9][0-9]{0,19}$/.test(value) || BigInt(value) > UINT64_MAX) return undefined;
  return value as NodeId;
}

/**
 * Parses a session id of 32 lower-case hexadecimal digits; undefined if it is invalid.
 *
 * @example
 * ```ts
 * parseSessionId('0123456789abcdef0123456789abcdef'); // a SessionId
 * parseSessionId('abc'); // undefined
 * ```
 */
export function parseSessionId(value: string): SessionId | undefined {
  if (!/^[0-9a-f]{32}$/.test(value)) return undefined;
  return value as SessionId;
}

/** Orders ids by their numeric value. All nodes list their peers in this order. */
export function compareNodeIds(a: NodeId, b: NodeId): number {
  if (a.length !== b.length) return a.length - b.length;
  return a < b ? -1 : a > b ? 1 : 0;
}

export const TERM_ZERO: Term = term(0);
export const INDEX_ZERO: LogIndex = logIndex(0);
