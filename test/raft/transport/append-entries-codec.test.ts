import { expect, it } from 'vitest';
import { setUint64 } from '../../../src/lib/bytes.ts';
import { INDEX_MAX } from '../../../src/lib/limits.ts';
import type { AppendEntries } from '../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import {
  decodeAppendHeader,
  decodeAppendSuccess,
  encodeAppendHeader,
  encodeAppendSuccess,
} from '../../../src/raft/transport/append-entries-codec.ts';

const LEADER = nodeId('18446744073709551615');

const LARGEST: AppendEntries = {
  type: 'appendEntries',
  term: term(Number.MAX_SAFE_INTEGER),
  leaderId: LEADER,
  prevLogIndex: logIndex(INDEX_MAX),
  prevLogTerm: term(Number.MAX_SAFE_INTEGER - 1),
  entries: [],
  leaderCommit: logIndex(INDEX_MAX - 1),
};

it('AppendEntries and its response keep their largest numbers', () => {
  expect(decodeAppendHeader(encodeAppendHeader(LARGEST), LEADER, [])).toEqual(LARGEST);
  const response = { type: 'appendEntriesResponse', term: LARGEST.term, success: true } as const;
  expect(decodeAppendSuccess(encodeAppendSuccess(response))).toEqual(response);
});

it('numbers that are too large, and bytes of another length, are refused', () => {
  for (const at of [0, 8, 16, 24]) {
    const bytes = encodeAppendHeader(LARGEST);
    setUint64(bytes, at, 2 ** 53);
    expect(decodeAppendHeader(bytes, LEADER, [])).toBeUndefined();
  }
  expect(decodeAppendHeader(new Uint8Array(33), LEADER, [])).toBeUndefined();
  expect(decodeAppendSuccess(new Uint8Array(7))).toBeUndefined();
});
