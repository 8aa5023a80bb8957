import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { INDEX_MAX } from '../../../src/lib/limits.ts';
import type { AppendEntries, Request, Response } from '../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import {
  createEmptyResponse,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestType,
} from '../../../src/raft/transport/message-json.ts';

const TYPES: readonly RequestType[] = ['requestVote', 'preVote', 'appendEntries'];

const anId = fc.bigInt({ min: 1n, max: 2n ** 64n - 1n }).map((id) => nodeId(String(id)));
const aTerm = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }).map(term);
const anIndex = fc.integer({ min: 0, max: INDEX_MAX }).map(logIndex);
const aHash = fc.integer({ min: 0, max: 2 ** 32 - 1 });
const vote = { candidateId: anId, lastLogIndex: anIndex, lastLogTerm: aTerm };

const anAppendEntries: fc.Arbitrary<AppendEntries> = fc
  .record({
    leaderId: anId,
    prev: fc.integer({ min: 0, max: 2 ** 50 }),
    leaderCommit: anIndex,
    steps: fc.array(fc.record({ up: fc.nat(3), command: fc.uint8Array({ minLength: 1, maxLength: 40 }) })),
  })
  .map(({ leaderId, prev, leaderCommit, steps }) => {
    let current = 1;
    const entries = steps.map(({ up, command }, i) => {
      current += up;
      return { index: logIndex(prev + 1 + i), term: term(current), command: new Uint8Array(command) };
    });
    return {
      type: 'appendEntries',
      term: term(current),
      leaderId,
      prevLogIndex: logIndex(prev),
      prevLogTerm: term(1),
      entries,
      leaderCommit,
    };
  });

const aRequest: fc.Arbitrary<Request> = fc.oneof(
  fc.record({
    type: fc.constant('requestVote' as const),
    term: aTerm,
    ...vote,
    isTransfer: fc.boolean(),
  }),
  fc.record(
    {
      type: fc.constant('timeoutNow' as const),
      term: aTerm,
      leaderId: anId,
      isStandIn: fc.constant(true as const),
      results: fc.record(
        { through: anIndex, responses: fc.tuple(anIndex, aHash), stateHash: aHash },
        { requiredKeys: ['through'] },
      ),
    },
    { requiredKeys: ['type', 'term', 'leaderId'] },
  ),
  fc.record({ type: fc.constant('preVote' as const), nextTerm: aTerm, ...vote }),
  fc.record({
    type: fc.constant('preVote' as const),
    nextTerm: aTerm,
    ...vote,
    handicap: fc.constantFrom('replaying' as const, 'unproven' as const),
  }),
  anAppendEntries,
);

describe('a request on the wire', () => {
  it('comes back as it was sent, with ids up to 2^64-1', async () => {
    await fc.assert(
      fc.property(aRequest, (request) => {
        expect(decodeRequest(request.type, encodeRequest(request))).toEqual(request);
      }),
    );
  });

  it('is JSON in the order of the original, with a line feed and an empty list where nothing is appended', () => {
    const heartbeat: AppendEntries = {
      type: 'appendEntries',
      term: term(1),
      leaderId: nodeId('18446744073709551615'),
      prevLogIndex: logIndex(0),
      prevLogTerm: term(0),
      entries: [],
      leaderCommit: logIndex(0),
    };
    expect(decodeUtf8(encodeRequest(heartbeat))).toBe(
      '{"term":1,"leader_id":18446744073709551615,"prev_log_index":0,"prev_log_term":0,"entries":[],"commit_index":0}\n',
    );
  });

  it('may be written with any white space, in any order, with fields that are not known', () => {
    const text = ` { "x\\u0022" : [ 1.5e-3 , {"y":"\\\\","z":[]}, null, true, false, -0 ] , "last_log_term" : 3,
      "candidate_id":7,"last_log_index":\t4 , "term" : 5 }\r\n`;
    expect(decodeRequest('requestVote', encodeUtf8(text))).toEqual({
      type: 'requestVote',
      term: 5,
      candidateId: '7',
      lastLogIndex: 4,
      lastLogTerm: 3,
      isTransfer: false,
    });
  });

  it('may have null for a list of entries that Go never made', () => {
    const text = '{"term":1,"leader_id":7,"prev_log_index":0,"prev_log_term":0,"entries":null,"commit_index":0}';
    expect(decodeRequest('appendEntries', encodeUtf8(text))).toMatchObject({ entries: [] });
  });
});

it.each<[RequestType, Response]>([
  ['preVote', { type: 'preVoteResponse', term: term(1), voteGranted: true, isUnproven: true }],
  ['timeoutNow', { type: 'timeoutNowResponse', term: term(1), isProving: true }],
  ['appendEntries', { type: 'appendEntriesResponse', term: term(1), success: true, unproven: 'awaited' }],
  ['appendEntries', { type: 'appendEntriesResponse', term: term(1), success: true, unproven: 'lapsed' }],
])('an unproven node says so in its response to %s', (type, response) => {
  expect(decodeResponse(type, encodeResponse(response))).toEqual(response);
});

describe('a vote request that is refused', () => {
  const good = { term: '5', candidate_id: '7', last_log_index: '4', last_log_term: '3' };
  const refuses = (fields: Record<string, string>) => {
    const members = Object.entries({ ...good, ...fields }).map(([name, value]) => `"${name}":${value}`);
    const decoded = decodeRequest('requestVote', encodeUtf8(`{${members.join(',')}}`));
    expect(decoded, JSON.stringify(fields)).toBeUndefined();
  };

  it('is one whose numbers are not whole, unsigned and in range', () => {
    const numbers = ['1.5', '-1', '+1', '01', '0x1', 'null', 'true', '[]', '{}', '', 'NaN'];
    for (const number of numbers) for (const name of Object.keys(good)) refuses({ [name]: number });
  });

  it('is one whose term is no safe integer', () => {
    for (const high of ['9007199254740992', '9007199254740993', '18446744073709551615', `1${'0'.repeat(400)}`]) {
      refuses({ term: high });
      refuses({ last_log_term: high });
    }
  });

  it('is one whose index is above 2^52', () => {
    refuses({ last_log_index: String(INDEX_MAX + 1) });
    refuses({ last_log_index: '18446744073709551615' });
  });

  it('is one whose id is 0 or above 2^64-1', () => {
    for (const id of ['0', '18446744073709551616', '99999999999999999999']) refuses({ candidate_id: id });
  });

  it('is one that lacks a field, or is followed by something', () => {
    for (const text of ['{}', '{"term":1}', '[]', '', ' ', '{', '{"term":1,}', '{"term"}', '{"a":"', '{"a":"\\x"}']) {
      expect(decodeRequest('requestVote', encodeUtf8(text)), text).toBeUndefined();
    }
    const whole = '{"term":5,"candidate_id":7,"last_log_index":4,"last_log_term":3}';
    expect(decodeRequest('requestVote', encodeUtf8(whole))).toBeDefined();
    expect(decodeRequest('requestVote', encodeUtf8(`${whole}x`))).toBeUndefined();
  });

  it('is one that is nested so deeply that it could exhaust the stack', () => {
    const deep = `{"x":${'['.repeat(100_000)}`;
    expect(decodeRequest('requestVote', encodeUtf8(deep))).toBeUndefined();
  });
});

describe('entries that are refused', () => {
  const refuses = (entries: string) => {
    const text = `{"term":3,"leader_id":7,"prev_log_index":4,"prev_log_term":2,"entries":${entries},"commit_index":0}`;
    const decoded = decodeRequest('appendEntries', encodeUtf8(text));
    expect(decoded, entries).toBeUndefined();
  };

  it('have a command that is empty or missing', () => {
    refuses('[{"index":5,"term":3,"command":""}]');
    refuses('[{"index":5,"term":3}]');
  });

  it('have a command that is not base64', () => {
    for (const command of ['QQ', 'QQ=', 'QQ==\\n', 'Q===', '=', 'QQ==QQ==', '\u00e9===']) {
      refuses(`[{"index":5,"term":3,"command":"${command}"}]`);
    }
  });
});

describe('a decoder', () => {
  it('gives a value or undefined for any bytes, and never throws', async () => {
    const near = aRequest.chain((request) => {
      const bytes = encodeRequest(request);
      return fc.tuple(fc.nat(bytes.length - 1), fc.nat(255)).map(([at, byte]) => {
        bytes[at] = byte;
        return new Uint8Array(bytes);
      });
    });
    await fc.assert(
      fc.property(fc.oneof(near, fc.uint8Array()), (bytes) => {
        for (const type of TYPES) {
          decodeRequest(type, bytes);
          decodeResponse(type, bytes);
        }
      }),
    );
  });

  it('takes a full request of 4,096 entries', () => {
    const entries = Array.from({ length: 4_096 }, (_, i) => ({
      index: logIndex(i + 1),
      term: term(1),
      command: new Uint8Array(128).fill(i),
    }));
    const first = { prevLogIndex: logIndex(0), prevLogTerm: term(0), leaderCommit: logIndex(0) };
    const body = encodeRequest({
      type: 'appendEntries',
      term: term(1),
      leaderId: nodeId('7'),
      entries,
      ...first,
    });
    const decoded = decodeRequest('appendEntries', body);
    expect(decoded?.type === 'appendEntries' && decoded.entries.length).toBe(entries.length);
  });
});

describe('a response on the wire', () => {
  const responses: readonly [RequestType, Response, string][] = [
    [
      'requestVote',
      { type: 'requestVoteResponse', term: term(2), voteGranted: true },
      '{"term":2,"vote_granted":true}\n',
    ],
    ['preVote', { type: 'preVoteResponse', term: term(2), voteGranted: false }, '{"term":2,"vote_granted":false}\n'],
    ['appendEntries', { type: 'appendEntriesResponse', term: term(3), success: true }, '{"term":3,"success":true}\n'],
    [
      'appendEntries',
      {
        type: 'appendEntriesResponse',
        term: term(3),
        success: false,
        conflict: { index: logIndex(4), term: term(2) },
      },
      '{"term":3,"success":false,"conflict_index":4,"conflict_term":2}\n',
    ],
    [
      'appendEntries',
      { type: 'appendEntriesResponse', term: term(3), success: false, conflict: { index: logIndex(4) } },
      '{"term":3,"success":false,"conflict_index":4}\n',
    ],
    [
      'appendEntries',
      { type: 'appendEntriesResponse', term: term(3), success: true, spareBytes: 0, hasLostFiles: true },
      '{"term":3,"success":true,"spare_bytes":0,"lost_files":true}\n',
    ],
  ];

  it('has the fields of the original, and after them our own', () => {
    for (const [type, response, text] of responses) {
      expect(decodeUtf8(encodeResponse(response))).toBe(text);
      expect(decodeResponse(type, encodeUtf8(text))).toEqual(response);
    }
  });

  it('is refused where it is malformed', () => {
    const bad = ['', '{}', '{"term":1}', '{"success":true}', '{"term":"1","success":true}', '{"term":1,"success":1}'];
    for (const text of bad) expect(decodeResponse('appendEntries', encodeUtf8(text)), text).toBeUndefined();
    const high = '{"term":18446744073709551615,"vote_granted":true}';
    expect(decodeResponse('requestVote', encodeUtf8(high))).toBeUndefined();
  });

  it('is all zero for a request that is malformed', () => {
    expect(decodeUtf8(encodeResponse(createEmptyResponse('requestVote')))).toBe('{"term":0,"vote_granted":false}\n');
    expect(decodeUtf8(encodeResponse(createEmptyResponse('preVote')))).toBe('{"term":0,"vote_granted":false}\n');
    expect(decodeUtf8(encodeResponse(createEmptyResponse('appendEntries')))).toBe('{"term":0,"success":false}\n');
  });
});
