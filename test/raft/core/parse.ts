import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import type { Message, Request, Response } from '../../../src/raft/core/messages.ts';
import { INDEX_ZERO, type LogIndex, logIndex, type NodeId, type Term, term } from '../../../src/raft/model/brands.ts';
import { type Entry, encodePayload, type WritablePayload } from '../../../src/raft/model/entry.ts';
import { sandboxId } from './sandbox.ts';

/** A kind byte that no version knows. */
const UNKNOWN_KIND_BYTE = 77;

/** The arguments of the form NAME=VALUE. */
export function optionsOf(args: readonly string[]): Map<string, string> {
  const named = args.filter((arg) => arg.includes('='));
  return new Map(named.map((arg) => [arg.slice(0, arg.indexOf('=')), arg.slice(arg.indexOf('=') + 1)]));
}

/** FROM->TO as two ids. */
export function linkOf(text: string | undefined): { readonly from: NodeId; readonly to: NodeId } {
  const [from, to] = (text ?? '').split('->').map(sandboxId);
  if (from === undefined || to === undefined) throw new Error(`Not a link: ${text}`);
  return { from, to };
}

/** A message as it is written after `send`. */
export function messageOf(kind: string, from: NodeId, options: Map<string, string>): Message {
  const ownTerm = termOf(options);
  const [lastLogIndex, lastLogTerm] = positionOf(options.get('last'));
  const [prevLogIndex, prevLogTerm] = positionOf(options.get('prev'));
  switch (kind) {
    case 'append':
      return {
        type: 'appendEntries',
        term: ownTerm,
        leaderId: from,
        prevLogIndex,
        prevLogTerm,
        entries: entriesOf(options.get('entries')),
        leaderCommit: logIndex(Number(options.get('commit') ?? 0)),
      };
    case 'vote':
      return {
        type: 'requestVote',
        term: ownTerm,
        candidateId: from,
        lastLogIndex,
        lastLogTerm,
        isTransfer: false,
      };
    case 'prevote': {
      const handicap = (['replaying', 'unproven'] as const).find((each) => each === options.get('handicap'));
      const candidate = { candidateId: from, lastLogIndex, lastLogTerm, ...(handicap && { handicap }) };
      return { type: 'preVote', nextTerm: ownTerm, ...candidate };
    }
    case 'snapshot':
      return {
        type: 'installSnapshot',
        term: ownTerm,
        leaderId: from,
        lastIncludedIndex: lastLogIndex,
        lastIncludedTerm: lastLogTerm,
        offset: 0,
        data: encodeUtf8(''),
      };
    case 'timeoutnow':
      return { type: 'timeoutNow', term: ownTerm, leaderId: from };
    case 'success':
      return { type: 'appendEntriesResponse', term: ownTerm, success: true };
    default:
      throw new Error(`Unknown message in a transcript: ${kind}`);
  }
}

/** An answer with no more than yes or no, and a term. */
export function bareAnswer(request: Request, verdict: string | undefined, answerTerm: Term): Response {
  const says = verdict === 'yes';
  switch (request.type) {
    case 'appendEntries':
      return { type: 'appendEntriesResponse', term: answerTerm, success: says };
    case 'requestVote':
      return { type: 'requestVoteResponse', term: answerTerm, voteGranted: says };
    case 'preVote':
      return { type: 'preVoteResponse', term: answerTerm, voteGranted: says };
    case 'installSnapshot':
      return { type: 'installSnapshotResponse', term: answerTerm, success: says, receivedBytes: 0 };
    case 'timeoutNow':
      return { type: 'timeoutNowResponse', term: answerTerm };
  }
}

export function termOf(options: Map<string, string>): Term {
  return term(Number(options.get('term') ?? 0));
}

/** Entries as INDEX/TERM:TEXT with commas between; `noop` and `unknown` are entries of the protocol. */
export function entriesOf(text: string | undefined): Entry[] {
  if (text === undefined || text === '') return [];
  return text.split(',').map((part) => {
    const [where = '', command = ''] = part.split(':');
    const [index, ownTerm] = positionOf(where);
    return { index, term: ownTerm, command: encodePayload(payloadOf(command)) };
  });
}

function payloadOf(text: string): WritablePayload {
  if (text === 'noop') return { kind: 'noop', timeMs: 0 };
  if (text === 'unknown') return { kind: 'unknown', kindByte: UNKNOWN_KIND_BYTE, body: encodeUtf8(text) };
  return { kind: 'command', command: encodeUtf8(text) };
}

function positionOf(text: string | undefined): [LogIndex, Term] {
  if (text === undefined) return [INDEX_ZERO, term(0)];
  const [index = 0, ownTerm = 0] = text.split('/').map(Number);
  return [logIndex(index), term(ownTerm)];
}
