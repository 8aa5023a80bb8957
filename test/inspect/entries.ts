import { encodeUtf8 } from '../../src/lib/bytes.ts';
import { logIndex, nodeId, type SessionId, term } from '../../src/raft/model/brands.ts';
import type { Member } from '../../src/raft/model/configuration.ts';
import { type Entry, encodePayload } from '../../src/raft/model/entry.ts';
import { decodeSessionId } from '../../src/raft/model/session-command.ts';

/** What an entry of a test's log holds, in short: text is a command. */
export type Content = string | Uint8Array | NoopContent | SessionContent | ConfigurationContent;

export interface NoopContent {
  readonly noop: true;
  /** The default is `TIME_MS`. */
  readonly timeMs?: number;
}

export interface SessionContent {
  readonly session: number;
  readonly sequence: number;
  readonly text: string;
  /** The default is `TIME_MS`. */
  readonly timeMs?: number;
}

/** Members by their ids; `4@new` is the data directory of node 4 whose incarnation is `new`. */
export interface ConfigurationContent {
  readonly voters: readonly string[];
  readonly oldVoters?: readonly string[];
  readonly learners?: readonly string[];
}

export const NOOP = { noop: true } as const;

/** The time in entries of a test that is not about times. */
export const TIME_MS = Date.UTC(2026, 0, 31, 12);

/** Entries one after the other from `first` on, each with its term in front. */
export function entriesOf(contents: readonly (readonly [term: number, content: Content])[], first = 1): Entry[] {
  return contents.map(([entryTerm, content], i) => ({
    index: logIndex(first + i),
    term: term(entryTerm),
    command: commandOf(content),
  }));
}

/** The id of the session with a number. */
export function sessionOf(number: number): SessionId {
  return decodeSessionId(new Uint8Array(16).fill(number));
}

function commandOf(content: Content): Uint8Array {
  if (typeof content === 'string') return encodeUtf8(content);
  if (content instanceof Uint8Array) return content;
  if ('noop' in content) return encodePayload({ kind: 'noop', timeMs: content.timeMs ?? TIME_MS });
  if ('session' in content) {
    const { sequence, text, timeMs = TIME_MS } = content;
    const place = { session: sessionOf(content.session), sequence, acknowledgedBelow: 1, openedAt: 0 };
    return encodePayload({ kind: 'session', place, timeMs, command: encodeUtf8(text) });
  }
  const configuration = {
    voters: content.voters.map(memberOf),
    oldVoters: content.oldVoters?.map(memberOf) ?? null,
    learners: content.learners?.map(memberOf) ?? [],
  };
  return encodePayload({ kind: 'configuration', configuration });
}

function memberOf(text: string): Member {
  const [id = '', incarnation = null] = text.split('@');
  return { id: nodeId(id), url: null, incarnation };
}
