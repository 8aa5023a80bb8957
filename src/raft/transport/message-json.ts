import { assertNever } from '../../lib/assert.ts';
import { isObject } from '../../lib/json.ts';
import { FRAME_COMMAND_BYTES_MAX, INDEX_MAX } from '../../lib/limits.ts';
import type { AppendEntriesResponse, Conflict, Request, Response } from '../core/messages.ts';
import {
  type LogIndex,
  logIndex,
  type NodeId,
  parseNodeId,
  TERM_ZERO,
  type Term,
  term,
} from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';

export type RequestType = Request['type'];

/**
 * Encodes the body of a request in the JSON format of peterbourgon/raft: the field order, the number format and the
 * final line feed are those of Go's `json.Encoder`. `conflict_index`, `conflict_term`, `leadership_transfer`,
 * `removed_at`, `unapplied` and `spare_bytes` are additions, which peterbourgon/raft ignores.
 */
export function encodeRequest(request: Request): Buffer {
  switch (request.type) {
    case 'requestVote':
      return Buffer.from(
        `{"term":${request.term},"candidate_id":${request.candidateId},` +
          `"last_log_index":${request.lastLogIndex},"last_log_term":${request.lastLogTerm}` +
          `${request.isTransfer ? ',"leadership_transfer":true' : ''}}\n`,
        'latin1',
      );
    case 'preVote':
      return Buffer.from(
        `{"next_term":${request.nextTerm},"candidate_id":${request.candidateId},` +
          `"last_log_index":${request.lastLogIndex},"last_log_term":${request.lastLogTerm}}\n`,
        'latin1',
      );
    case 'appendEntries':
      return Buffer.from(
        `{"term":${request.term},"leader_id":${request.leaderId},` +
          `"prev_log_index":${request.prevLogIndex},"prev_log_term":${request.prevLogTerm},` +
          `"entries":[${request.entries.map(encodeEntry).join(',')}],"commit_index":${request.leaderCommit}}\n`,
        'latin1',
      );
    case 'installSnapshot':
      return Buffer.from(
        `{"term":${request.term},"leader_id":${request.leaderId},` +
          `"last_included_index":${request.lastIncludedIndex},` +
          `"last_included_term":${request.lastIncludedTerm},"offset":${request.offset},` +
          `"data":"${base64Of(request.data)}"}\n`,
        'latin1',
      );
    case 'timeoutNow':
      return Buffer.from(`{"term":${request.term},"leader_id":${request.leaderId}}\n`, 'latin1');
    default:
      return assertNever(request, 'request');
  }
}

/** An empty command is omitted, as in peterbourgon/raft, whose field is marked `omitempty`. */
function encodeEntry({ index, term: entryTerm, command }: Entry): string {
  const head = `{"index":${index},"term":${entryTerm}`;
  return command.length === 0 ? `${head}}` : `${head},"command":"${base64Of(command)}"}`;
}

function base64Of({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('base64');
}

export function encodeResponse(response: Response): Buffer {
  switch (response.type) {
    case 'requestVoteResponse':
      return Buffer.from(`{"term":${response.term},"vote_granted":${response.voteGranted}}\n`, 'latin1');
    case 'preVoteResponse':
      return Buffer.from(
        `{"term":${response.term},"vote_granted":${response.voteGranted}` +
          `${response.removedAt === undefined ? '' : `,"removed_at":${response.removedAt}`}}\n`,
        'latin1',
      );
    case 'installSnapshotResponse':
      return Buffer.from(
        `{"term":${response.term},"success":${response.success},"received_bytes":${response.receivedBytes}}\n`,
        'latin1',
      );
    case 'timeoutNowResponse':
      return Buffer.from(`{"term":${response.term}}\n`, 'latin1');
    case 'appendEntriesResponse':
      return Buffer.from(
        `{"term":${response.term},"success":${response.success}` +
          `${response.unapplied === undefined ? '' : `,"unapplied":${response.unapplied}`}` +
          `${response.spareBytes === undefined ? '' : `,"spare_bytes":${response.spareBytes}`}` +
          `${encodeConflict(response.conflict)}}\n`,
        'latin1',
      );
    default:
      return assertNever(response, 'response');
  }
}

function encodeConflict(conflict: Conflict | undefined): string {
  if (conflict === undefined) return '';
  const head = `,"conflict_index":${conflict.index}`;
  return conflict.term === undefined ? head : `${head},"conflict_term":${conflict.term}`;
}

/** A response with all fields zero: the body of a 400 response, as in peterbourgon/raft. */
export function emptyResponse(type: RequestType): Response {
  switch (type) {
    case 'requestVote':
      return { type: 'requestVoteResponse', term: TERM_ZERO, voteGranted: false };
    case 'preVote':
      return { type: 'preVoteResponse', term: TERM_ZERO, voteGranted: false };
    case 'appendEntries':
      return { type: 'appendEntriesResponse', term: TERM_ZERO, success: false };
    case 'installSnapshot':
      return { type: 'installSnapshotResponse', term: TERM_ZERO, success: false, receivedBytes: 0 };
    case 'timeoutNow':
      return { type: 'timeoutNowResponse', term: TERM_ZERO };
    default:
      return assertNever(type, 'request type');
  }
}

/** The fields of a JSON object. */
type Fields = Readonly<Record<string, unknown>>;

/** Thrown for an invalid body. It is always caught in this file. */
class MalformedMessage extends Error {
  override readonly name = 'MalformedMessage';
}

/** Ids are JSON numbers up to 2^64-1, as Go writes them. `JSON.parse` would round them, so they are quoted first. */
const SENDER = /"(candidate_id|leader_id)"\s*:\s*([0-9]+)/;

/** Reads the body of a request. Undefined if it is malformed. */
export function decodeRequest(type: RequestType, body: Uint8Array): Request | undefined {
  return decode(body, (fields) => requestIn(type, fields));
}

/** Reads the body of the response to a request of the given type. Undefined if it is malformed. */
export function decodeResponse(type: RequestType, body: Uint8Array): Response | undefined {
  return decode(body, (fields) => responseIn(type, fields));
}

function decode<T>(body: Uint8Array, read: (fields: Fields) => T): T | undefined {
  // All names and values of the protocol are ASCII.
  const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString('latin1');
  try {
    return read(fieldsOf(JSON.parse(text.replace(SENDER, '"$1":"$2"'))));
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof MalformedMessage) return undefined;
    throw error;
  }
}

function requestIn(type: RequestType, fields: Fields): Request {
  switch (type) {
    case 'requestVote': {
      const isTransfer = fields.leadership_transfer === true;
      return { type, term: termIn(fields, 'term'), ...candidateIn(fields), isTransfer };
    }
    case 'preVote':
      return { type, nextTerm: termIn(fields, 'next_term'), ...candidateIn(fields) };
    case 'appendEntries':
      return {
        type,
        term: termIn(fields, 'term'),
        leaderId: nodeIdIn(fields, 'leader_id'),
        prevLogIndex: indexIn(fields, 'prev_log_index'),
        prevLogTerm: termIn(fields, 'prev_log_term'),
        entries: entriesIn(fields.entries),
        leaderCommit: indexIn(fields, 'commit_index'),
      };
    case 'installSnapshot':
      return {
        type,
        term: termIn(fields, 'term'),
        leaderId: nodeIdIn(fields, 'leader_id'),
        lastIncludedIndex: indexIn(fields, 'last_included_index'),
        lastIncludedTerm: termIn(fields, 'last_included_term'),
        offset: countIn(fields, 'offset', Number.MAX_SAFE_INTEGER),
        data: bytesIn(fields.data),
      };
    case 'timeoutNow':
      return { type, term: termIn(fields, 'term'), leaderId: nodeIdIn(fields, 'leader_id') };
    default:
      return assertNever(type, 'request type');
  }
}

function candidateIn(fields: Fields) {
  return {
    candidateId: nodeIdIn(fields, 'candidate_id'),
    lastLogIndex: indexIn(fields, 'last_log_index'),
    lastLogTerm: termIn(fields, 'last_log_term'),
  };
}

/** Go writes a nil slice as `null`. */
function entriesIn(value: unknown): readonly Entry[] {
  if (value === null) return [];
  if (!Array.isArray(value)) throw new MalformedMessage('entries is not a list');
  return value.map((item) => {
    const fields = fieldsOf(item);
    return {
      index: indexIn(fields, 'index'),
      term: termIn(fields, 'term'),
      command: commandIn(fields.command),
    };
  });
}

function commandIn(value: unknown): Uint8Array {
  const command = bytesIn(value);
  if (command.length > 0) return command;
  throw new MalformedMessage('a command is missing');
}

function bytesIn(value: unknown): Uint8Array {
  if (typeof value !== 'string') throw new MalformedMessage('base64 is missing');
  const { buffer, byteOffset, length } = Buffer.from(value, 'base64');
  // The decoder skips invalid characters, so compare the length with that of valid base64.
  const padding = value.endsWith('==') ? 2 : value.endsWith('=') ? 1 : 0;
  if (length > FRAME_COMMAND_BYTES_MAX || length !== (value.length / 4) * 3 - padding)
    throw new MalformedMessage('not base64, or too long');
  return new Uint8Array(buffer, byteOffset, length);
}

function responseIn(type: RequestType, fields: Fields): Response {
  const common = { term: termIn(fields, 'term') };
  switch (type) {
    case 'requestVote':
      return { type: 'requestVoteResponse', ...common, voteGranted: booleanIn(fields, 'vote_granted') };
    case 'preVote': {
      const removed = 'removed_at' in fields ? { removedAt: indexIn(fields, 'removed_at') } : {};
      return {
        type: 'preVoteResponse',
        ...common,
        voteGranted: booleanIn(fields, 'vote_granted'),
        ...removed,
      };
    }
    case 'appendEntries':
      return { type: 'appendEntriesResponse', ...common, ...acknowledgementIn(fields) };
    case 'installSnapshot': {
      const receivedBytes = countIn(fields, 'received_bytes', Number.MAX_SAFE_INTEGER);
      const success = booleanIn(fields, 'success');
      return { type: 'installSnapshotResponse', ...common, success, receivedBytes };
    }
    case 'timeoutNow':
      return { type: 'timeoutNowResponse', ...common };
    default:
      return assertNever(type, 'request type');
  }
}

function acknowledgementIn(fields: Fields): Omit<AppendEntriesResponse, 'type' | 'term'> {
  const success = booleanIn(fields, 'success');
  const condition = {
    ...('unapplied' in fields ? { unapplied: indexIn(fields, 'unapplied') } : {}),
    ...('spare_bytes' in fields ? { spareBytes: indexIn(fields, 'spare_bytes') } : {}),
  };
  if (success || !('conflict_index' in fields)) return { success, ...condition };
  const conflictTerm = 'conflict_term' in fields ? { term: termIn(fields, 'conflict_term') } : {};
  return { success, ...condition, conflict: { index: indexIn(fields, 'conflict_index'), ...conflictTerm } };
}

function fieldsOf(value: unknown): Fields {
  if (isObject(value)) return value;
  throw new MalformedMessage('not an object');
}

function termIn(fields: Fields, name: string): Term {
  return term(countIn(fields, name, Number.MAX_SAFE_INTEGER));
}

function indexIn(fields: Fields, name: string): LogIndex {
  return logIndex(countIn(fields, name, INDEX_MAX));
}

function countIn(fields: Fields, name: string, max: number): number {
  const value = fields[name];
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max) return value;
  throw new MalformedMessage(`${name} is not an integer from 0 to ${max}`);
}

function booleanIn(fields: Fields, name: string): boolean {
  const value = fields[name];
  if (typeof value === 'boolean') return value;
  throw new MalformedMessage(`${name} is not a boolean`);
}

function nodeIdIn(fields: Fields, name: string): NodeId {
  const id = parseNodeId(String(fields[name]));
  if (id === undefined) throw new MalformedMessage(`${name} is not an integer from 1 to 2^64-1`);
  return id;
}

/** The node that a request names as its sender. */
export function senderOf(message: Request): NodeId {
  switch (message.type) {
    case 'appendEntries':
    case 'installSnapshot':
    case 'timeoutNow':
      return message.leaderId;
    case 'requestVote':
    case 'preVote':
      return message.candidateId;
    default:
      return assertNever(message, 'message');
  }
}
