import { requirePresent } from '../../lib/assert.ts';
import { areBytesEqual, isBytes } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { ApplyError, diagnoseApplyException, diagnoseApplyResult } from '../apply-error.ts';
import type { Machine, MachineSnapshot } from '../machine.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import { FORMAT_1_LEVEL, type Format1Place } from '../model/format-1.ts';
import {
  describeMismatch,
  findSnapshotMachine,
  isDefinedName,
  suggestMachine,
  UNNAMED_MACHINE,
  WrongMachineError,
} from '../model/machine-name.ts';
import type { SessionPlace } from '../model/session-command.ts';
import { hashSnapshot } from '../state-hashes.ts';
import { Format1Sessions } from './format-1-sessions.ts';
import { decodeSessionSnapshot, encodeSessions } from './session-snapshot.ts';
import {
  type ApplyResult,
  SESSION_LIMITS,
  type SessionDecision,
  type SessionLimits,
  type SessionRefusal,
  SessionTable,
} from './session-table.ts';

/**
 * Adds client sessions to a state machine: a retried command gets its earlier response and is not applied again.
 * Sessions are replicated state, and are included in snapshots.
 *
 * `place` is a command's position in its session. `level` is the cluster feature level whose rules apply to an entry.
 */
export class SessionMachine {
  /** Read it directly. Apply, save and restore only through the sessions. */
  readonly inner: Machine;
  readonly #limits: SessionLimits;
  #table: SessionTable;
  /** Set while entries of data format 1 are replayed. Snapshots cannot store this state, so none is taken. */
  #format1Sessions: Format1Sessions | undefined;
  #isTooLargeToHash = false;

  constructor(machine: Machine, limits: SessionLimits = SESSION_LIMITS) {
    this.inner = machine;
    this.#limits = limits;
    this.#table = new SessionTable(limits);
  }

  get stateBytes(): number | undefined {
    return this.inner.stateBytes;
  }

  /** Whether a restorable snapshot can be taken now. */
  get canSnapshot(): boolean {
    return this.#format1Sessions === undefined && this.inner.canSnapshot;
  }

  /**
   * Switches between the session rules of data format 1 and the current ones, according to `level`. Call it for each
   * no-op entry: every leader starts its term with one, so a change of format always begins with a no-op.
   */
  switchSessionRules(index: LogIndex, level: number): void {
    if (level === FORMAT_1_LEVEL) this.#format1Sessions ??= new Format1Sessions(this.#table, this.#limits);
    else if (this.#format1Sessions !== undefined) {
      this.#table = new SessionTable(this.#limits, this.#format1Sessions.toTableState(index));
      this.#format1Sessions = undefined;
    }
  }

  /** Applies a command without checking for duplicates. Throws an `ApplyError` if the state machine fails. */
  apply(index: LogIndex, command: Uint8Array, level = 0, timeMs = 0): Uint8Array {
    let response: unknown;
    try {
      response = this.inner.apply(index, command, level, timeMs);
    } catch (error) {
      throw error instanceof WrongMachineError ? error : new ApplyError(index, diagnoseApplyException(error));
    }
    // A custom state machine may be plain JavaScript, so check the type.
    if (isBytes(response)) return response;
    throw new ApplyError(index, diagnoseApplyResult(response));
  }

  /** Applies a command in a session, unless it was applied before or is refused. */
  applyInSession(
    { index, term }: Pick<Entry, 'index' | 'term'>,
    { place, command }: { readonly place: SessionPlace | Format1Place; readonly command: Uint8Array },
    level = 0,
    timeMs = 0,
  ): ApplyResult {
    const decision = this.#decide(place, index);
    if (decision.type !== 'apply') return decision;
    const response = this.apply(index, command, level, timeMs);
    this.#table.recordResponse(place, { index, term }, response);
    return { type: 'answered', index, term, response };
  }

  hasApplied(place: SessionPlace): boolean {
    return this.#table.hasApplied(place);
  }

  #decide(place: SessionPlace | Format1Place, index: LogIndex): SessionDecision {
    // Only the entries of data format 1 lack `openedAt`.
    if ('openedAt' in place) return this.#table.decide(place, index);
    this.switchSessionRules(index, FORMAT_1_LEVEL);
    return requirePresent(this.#format1Sessions, 'the sessions of format 1').decide(place, index);
  }

  query(query: Uint8Array): Uint8Array {
    return this.inner.query(query);
  }

  hash(): number | undefined {
    return this.inner.hash();
  }

  hashValues(): number | undefined {
    return this.inner.hashValues?.();
  }

  /** Hashes the machine's snapshot, without the sessions. Undefined if the snapshot is missing or too large. */
  hashSnapshot(): number | undefined {
    if (this.#isTooLargeToHash || !this.inner.canSnapshot) return undefined;
    const hash = hashSnapshot(this.inner.snapshot()?.chunks ?? []);
    this.#isTooLargeToHash = hash === undefined;
    return hash;
  }

  /** Takes a snapshot of the sessions and the state machine. Returns undefined unless `canSnapshot`. */
  takeSnapshot(): MachineSnapshot | undefined {
    const snapshot = this.canSnapshot ? this.inner.snapshot() : undefined;
    if (snapshot === undefined) return undefined;
    return { ...snapshot, chunks: concatSnapshotParts(encodeSessions(this.#table.exportState()), snapshot.chunks) };
  }

  /** For a caller that applies nothing until it has read the chunks. */
  snapshot(): Iterable<Uint8Array> | undefined {
    return this.takeSnapshot()?.chunks;
  }

  /**
   * Throws `damaged`, or `configuration` for another machine's snapshot. The state is then unchanged. Returns a promise
   * if the machine does, which must be awaited. For `yieldTurn`, see `Machine.restore`.
   */
  restore(snapshot: Uint8Array, index: LogIndex, yieldTurn?: () => Promise<void>): Promise<void> | undefined {
    const { tableState, machineSnapshot } = decodeSessionSnapshot(snapshot);
    requireLoadableSnapshot(machineSnapshot, this.inner.name);
    const restored = this.inner.restore(machineSnapshot, index, yieldTurn);
    this.#table = new SessionTable(this.#limits, tableState);
    this.#format1Sessions = undefined;
    return restored;
  }

  /** If the machine's own snapshot has the same bytes, keeps its state, restores only the sessions and returns true. */
  adoptEqualSnapshot(snapshot: Uint8Array): boolean {
    const { tableState, machineSnapshot } = decodeSessionSnapshot(snapshot);
    let offset = 0;
    for (const chunk of this.inner.snapshot()?.chunks ?? []) {
      if (!areBytesEqual(chunk, machineSnapshot.subarray(offset, offset + chunk.length))) return false;
      offset += chunk.length;
    }
    if (offset !== machineSnapshot.length) return false;
    this.#table = new SessionTable(this.#limits, tableState);
    return true;
  }
}

/**
 * Throws if the snapshot is from another machine and either machine is a defined one. Other mismatches are allowed,
 * because a plain machine may wrap the key-value store and so write snapshots that look like the store's.
 */
function requireLoadableSnapshot(machineSnapshot: Uint8Array, name: string): void {
  const owner = findSnapshotMachine(machineSnapshot) ?? UNNAMED_MACHINE;
  if (owner !== name && (isDefinedName(owner) || isDefinedName(name)))
    throw new WrongMachineError(`The snapshot is ${describeMismatch(owner, name, 'for')}.`, suggestMachine(owner));
}

function* concatSnapshotParts(encodedSessions: Uint8Array, machineChunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield encodedSessions;
  yield* machineChunks;
}

/** Creates the client-facing error for a command that the session table rejected. */
export function createSessionRefusalError(refusal: SessionRefusal): RaftError {
  switch (refusal.reason) {
    case 'no-session':
      return createSessionExpiredError('The session has expired. The command was not applied.');
    case 'acknowledged':
      return createSessionExpiredError('The client has already acknowledged this command. It was not applied again.');
    case 'answer-dropped':
      return createSessionExpiredError(
        `The command was applied as entry ${refusal.index} of term ${refusal.term}, but its response is no longer available.`,
      );
    case 'sessions-full':
      return new RaftError('too-many', 'The cluster has too many sessions. The command was not applied.');
    case 'commands-full':
      return new RaftError('too-many', 'This session has too many commands in progress. This one was not applied.', {
        suggestions: ['Acknowledge earlier responses, then send it again.'],
      });
  }
}

function createSessionExpiredError(message: string): RaftError {
  return new RaftError('session-expired', message, {
    suggestions: ['If this was a retry, check whether the command was applied. Then start a new session.'],
  });
}
