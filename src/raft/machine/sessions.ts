import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { HASH_START, hashBytes } from '../../lib/hash.ts';
import type { BuiltInMachine } from '../built-in-machine.ts';
import type { LogIndex, Term } from '../model/brands.ts';
import { FORMAT_1_LEVEL, type Format1Place } from '../model/format-1.ts';
import type { SessionPlace } from '../model/session-command.ts';
import { ApplyError, returned, thrown } from './apply-error.ts';
import { Format1Sessions } from './format-1-sessions.ts';
import { decodeSessionSnapshot, encodeSessions } from './session-snapshot.ts';
import {
  SESSION_LIMITS,
  type SessionLimits,
  type SessionRefusal,
  SessionTable,
  type SessionVerdict,
} from './session-table.ts';

/** To hash a snapshot of this size takes a few milliseconds. */
const HASHED_BYTES_MAX = 1024 * 1024;

/**
 * The result of a committed command: the machine's response and the entry that it belongs to, or why it was not
 * applied.
 */
export type ApplyResult = Exclude<SessionVerdict, { readonly type: 'apply' }>;

export interface EntryPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * Adds client sessions to a machine: a retried command gets the earlier response and is not applied again. The sessions
 * are replicated state, and are included in snapshots.
 */
export class SessionMachine {
  readonly #machine: BuiltInMachine;
  readonly #limits: SessionLimits;
  #table: SessionTable;
  /** Set while the last applied entry is of format 1. Snapshots do not contain what it knows. */
  #format1: Format1Sessions | undefined;
  /** The snapshots are too large to hash them. */
  #isLarge = false;

  constructor(machine: BuiltInMachine, limits: SessionLimits = SESSION_LIMITS) {
    this.#machine = machine;
    this.#limits = limits;
    this.#table = new SessionTable(limits);
  }

  /** See `StateMachine`. */
  get stateBytes(): number | undefined {
    return this.#machine.stateBytes;
  }

  /** Whether a snapshot can be taken now, from which the machine can be restored. */
  get hasSnapshots(): boolean {
    return this.#format1 === undefined && this.#canBeRestored;
  }

  get #canBeRestored(): boolean {
    return this.#machine.snapshot !== undefined && this.#machine.restore !== undefined;
  }

  canGrow(command: Uint8Array): boolean {
    return this.#machine.canGrow?.(command) ?? true;
  }

  /** See `BuiltInMachine`. */
  correctCommand(command: Uint8Array, isLine: boolean): Uint8Array {
    return this.#machine.correctCommand?.(command, isLine) ?? command;
  }

  /** See `BuiltInMachine`. */
  neededLevel(command: Uint8Array): number {
    return this.#machine.neededLevel?.(command) ?? 0;
  }

  /**
   * Changes to the rules for sessions of a level. Call it for each no-op: every leader begins with one, so the first entry
   * after those of format 1 is one.
   */
  beginTerm(index: LogIndex, level: number): void {
    if (level === FORMAT_1_LEVEL) this.#format1 ??= new Format1Sessions(this.#table, this.#limits);
    else if (this.#format1 !== undefined) {
      this.#table = new SessionTable(this.#limits, this.#format1.convert(index));
      this.#format1 = undefined;
    }
  }

  /**
   * Applies a command outside a session. If it was committed twice, it is applied twice. Throws an `ApplyError` if the
   * machine fails.
   */
  apply(index: LogIndex, command: Uint8Array, level = 0, timeMs = 0): Uint8Array {
    let answer: unknown;
    try {
      answer = this.#machine.apply(index, command, level, timeMs);
    } catch (error) {
      throw new ApplyError(index, thrown(error));
    }
    // Custom machines may be plain JavaScript, so check the type.
    if (answer instanceof Uint8Array) return answer;
    throw new ApplyError(index, returned(answer));
  }

  /** Applies a command in a session, unless it was applied before or is refused. */
  applyInSession(
    { index, term }: EntryPosition,
    { place, command }: { readonly place: SessionPlace | Format1Place; readonly command: Uint8Array },
    level = 0,
    timeMs = 0,
  ): ApplyResult {
    const verdict = this.#decide(place, index);
    if (verdict.type !== 'apply') return verdict;
    const response = this.apply(index, command, level, timeMs);
    this.#table.note(place, { index, term }, response);
    return { type: 'answered', index, term, response };
  }

  #decide(place: SessionPlace | Format1Place, index: LogIndex): SessionVerdict {
    if ('openedAt' in place) return this.#table.decide(place, index);
    this.beginTerm(index, FORMAT_1_LEVEL);
    return requirePresent(this.#format1, 'the sessions of format 1').decide(place, index);
  }

  query(query: Uint8Array): Uint8Array {
    return this.#machine.query(query);
  }

  /** A hash of the machine's state; undefined if that would take too long. */
  hash(): number | undefined {
    if (this.#machine.hash !== undefined) return this.#machine.hash();
    if (this.#isLarge || !this.#canBeRestored) return undefined;
    const snapshot = this.#machine.snapshot?.() ?? [];
    let hash = HASH_START;
    let bytes = 0;
    for (const chunk of snapshot instanceof Uint8Array ? [snapshot] : snapshot) {
      bytes += chunk.length;
      if (bytes > HASHED_BYTES_MAX) {
        this.#isLarge = true;
        return undefined;
      }
      hash = hashBytes(hash, chunk);
    }
    return hash;
  }

  /** Undefined if the machine cannot be restored from a snapshot. */
  snapshot(): Iterable<Uint8Array> | undefined {
    const machine = this.hasSnapshots ? this.#machine.snapshot?.() : undefined;
    if (machine === undefined) return undefined;
    return inOrder(encodeSessions(this.#table.state()), machine instanceof Uint8Array ? [machine] : machine);
  }

  /** Throws a `RaftError` (`damaged`) if the snapshot is invalid. The state is then unchanged. */
  restore(snapshot: Uint8Array, index: LogIndex): void {
    const { state, machine } = decodeSessionSnapshot(snapshot);
    this.#machine.restore?.(machine, index);
    this.#table = new SessionTable(this.#limits, state);
    this.#format1 = undefined;
  }
}

function* inOrder(sessions: Uint8Array, machine: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield sessions;
  for (const chunk of machine) {
    // Text would be saved as other bytes, and the log that it replaces would be deleted.
    if (typeof chunk === 'string')
      throw new RaftError(
        'machine-error',
        'snapshot returned text instead of bytes. Return Buffer.from(text).',
      );
    yield chunk;
  }
}

/** The error for a command that its session refused. */
export function refusalError(refusal: SessionRefusal): RaftError {
  switch (refusal.reason) {
    case 'no-session':
      return expired('The session has expired. The command was not applied.');
    case 'acknowledged':
      return expired('The client has already acknowledged this command. It was not applied again.');
    case 'answer-dropped':
      return expired(
        `The command was applied as entry ${refusal.index} of term ${refusal.term}, but its response is no longer available.`,
      );
    case 'sessions-full':
      return new RaftError('too-many', 'The cluster has too many sessions. The command was not applied.');
    case 'commands-full':
      return new RaftError(
        'too-many',
        'This session has too many commands in progress. This one was not applied.',
        {
          suggestions: ['Acknowledge earlier responses, then send it again.'],
        },
      );
  }
}

function expired(message: string): RaftError {
  return new RaftError('session-expired', message, {
    suggestions: ['If this was a retry, check whether the command was applied. Then start a new session.'],
  });
}
