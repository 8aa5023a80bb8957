import { assert, assertNever } from '../../lib/assert.ts';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { PENDING_READS_MAX } from '../../lib/limits.ts';
import type { Committed } from '../core/effects.ts';
import type { ApplyResult, SessionMachine } from '../machine/sessions.ts';
import { INDEX_ZERO, type LogIndex, logIndex, TERM_ZERO } from '../model/brands.ts';
import type { Configuration } from '../model/configuration.ts';
import { decodePayload, type Entry, getPayloadLevel, getPayloadTime } from '../model/entry.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { Clock, LogStore, SnapshotStore } from '../ports.ts';
import type { StateHashes } from './telemetry/state-hashes.ts';
import { Waiters, type WaitLimits } from './waiting.ts';

/** Entries are applied in batches of at most this size, so that other work is not delayed. */
const APPLY_BYTES_MAX = 256 * 1024;
const APPLY_ENTRIES_MAX = 512;

/** What an entry takes in the log besides its command. */
const ENTRY_BYTES = 24;

export interface ApplierParts {
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
  readonly machine: SessionMachine;
  readonly clock: Clock;
  readonly stateHashes: Pick<StateHashes, 'applied'>;
  /** What the machine has applied. */
  readonly start: Position;
}

export interface ApplierHandlers {
  /**
   * Reports the machine's response to a committed command. Of the protocol's own entries, only a level has one, which is
   * empty.
   */
  applied(entry: Entry, answer: ApplyResult): void;
  /** More entries have been applied. */
  progressed(): void;
  /** The state was replaced by a leader's snapshot of this size. */
  replaced(bytes: number): void;
  failed(reason: RaftError): void;
}

/** The last applied entry, and the latest time and configuration up to it. */
export type Position = Omit<SnapshotInfo, 'clusterId'>;

/** The position of a machine that has applied nothing. */
export function emptyPosition(configuration: Configuration): Position {
  const initial = { index: INDEX_ZERO, configuration };
  return { index: INDEX_ZERO, term: TERM_ZERO, timeMs: null, configuration: initial };
}

/**
 * Applies committed entries to the machine, in order and each once (figure 2: lastApplied). The machine starts with the
 * state at `start`: empty, or restored from a snapshot.
 */
export class Applier {
  readonly #store: LogStore;
  readonly #snapshots: SnapshotStore;
  readonly #machine: SessionMachine;
  readonly #clock: Clock;
  readonly #stateHashes: Pick<StateHashes, 'applied'>;
  readonly #handlers: ApplierHandlers;
  readonly #reads: Waiters<void>;
  /** For each waiting read, the index that must be applied first. */
  readonly #wanted = new Map<number, LogIndex>();
  #position: Position;
  #appliedBytes = 0;
  #commitIndex: LogIndex;
  #isRunning = false;
  #isStopped = false;

  constructor(
    { store, snapshots, machine, clock, stateHashes, start }: ApplierParts,
    handlers: ApplierHandlers,
  ) {
    this.#position = start;
    this.#commitIndex = start.index;
    this.#store = store;
    this.#snapshots = snapshots;
    this.#machine = machine;
    this.#clock = clock;
    this.#stateHashes = stateHashes;
    this.#handlers = handlers;
    this.#reads = new Waiters(clock);
  }

  get lastApplied(): LogIndex {
    return this.#position.index;
  }

  get position(): Position {
    return this.#position;
  }

  /** The level of the next entry: see `LEVEL_MAX`. */
  get level(): number {
    return this.#position.level ?? 0;
  }

  /** Bytes of log that were applied since the start. */
  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  /** The number of committed entries that have not been applied. */
  get unapplied(): number {
    return this.#commitIndex - this.lastApplied;
  }

  /**
   * Applies committed entries. An applier that is behind ignores `entries` and reads them from the log store later, to
   * save memory.
   */
  advance({ through, entries }: Committed): void {
    assert(through >= this.#commitIndex, 'The commit index went back');
    this.#commitIndex = through;
    if (this.#isRunning || this.#isStopped) return;
    this.#run(entries ?? []).catch((error: unknown) => this.#handlers.failed(toRaftError(error)));
  }

  /**
   * Resolves when the entry at `index` is applied. Errors: `stopping`, `too-many`, `unreachable` (it takes too long).
   */
  async applied(index: LogIndex, limits: WaitLimits): Promise<void> {
    if (index <= this.lastApplied) return;
    if (this.#reads.size >= PENDING_READS_MAX) throw tooMany();
    const giveUp = (why: string) => tooSlow(index, why);
    await this.#reads.wait(limits, giveUp, (readId) => this.#wanted.set(readId, index));
  }

  /** Rejects the waiting reads and stops applying entries. */
  stop(): void {
    this.#isStopped = true;
    this.#reads.stop(new RaftError('stopping', 'The node stopped before the read was answered.'));
  }

  /** Applies `held`, the entries that follow the last applied one, and then reads the rest from the log store. */
  async #run(held: readonly Entry[]): Promise<void> {
    this.#isRunning = true;
    let next = held;
    while (this.lastApplied < this.#commitIndex && !this.#isStopped) {
      if (next.length === 0) next = await this.#read();
      if (this.#isStopped) return;
      if (next.length === 0) await this.#restore();
      next = this.#applySome(next);
      this.#wake();
      // Yield between batches: a long backlog must not delay heartbeats.
      if (this.lastApplied < this.#commitIndex) await this.#turn();
    }
    this.#isRunning = false;
  }

  async #read(): Promise<readonly Entry[]> {
    const entriesMax = Math.min(APPLY_ENTRIES_MAX, this.#commitIndex - this.lastApplied);
    return await this.#store.read(logIndex(this.lastApplied + 1), APPLY_BYTES_MAX, entriesMax);
  }

  /** Continues with the state of a leader's snapshot, which has replaced the log (§7). */
  async #restore(): Promise<void> {
    const snapshot = await this.#snapshots.newest();
    if (snapshot === undefined || snapshot.info.index <= this.lastApplied)
      throw new RaftError('damaged', `Neither the log nor a snapshot has entry ${this.lastApplied + 1}.`);
    this.#machine.restore(snapshot.state, snapshot.info.index);
    this.#position = snapshot.info;
    this.#handlers.replaced(snapshot.bytes);
    this.#commitIndex = logIndex(Math.max(this.#commitIndex, this.lastApplied));
  }

  /** Applies at least one entry. Returns those left for the next turn. */
  #applySome(entries: readonly Entry[]): readonly Entry[] {
    let bytes = 0;
    for (const [position, entry] of entries.entries()) {
      if (position === APPLY_ENTRIES_MAX || bytes > APPLY_BYTES_MAX) return entries.slice(position);
      this.#apply(entry);
      bytes += entry.command.length;
    }
    return [];
  }

  #turn(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  #apply(entry: Entry): void {
    assert(
      entry.index === this.lastApplied + 1,
      'An entry does not follow the last one (last index, its index):',
      this.lastApplied,
      entry.index,
    );
    const payload = decodePayload(entry.command);
    const level = getPayloadLevel(payload, this.level);
    const entryMs = getPayloadTime(payload);
    let { configuration, level: next } = this.#position;
    switch (payload.kind) {
      case 'command':
        this.#handlers.applied(entry, this.#answer(entry, payload.command, level, entryMs));
        break;
      case 'session':
        this.#handlers.applied(entry, this.#machine.applyInSession(entry, payload, level, entryMs));
        break;
      case 'configuration':
        configuration = { index: entry.index, configuration: payload.configuration };
        break;
      case 'noop':
        this.#machine.beginTerm(entry.index, level);
        break;
      case 'level':
        // Two leaders may have raised it.
        next = Math.max(this.level, payload.level);
        this.#handlers.applied(entry, {
          type: 'answered',
          index: entry.index,
          term: entry.term,
          response: EMPTY_BYTES,
        });
        break;
      case 'unknown':
        throw new RaftError(
          'configuration',
          `The log contains an entry of an unknown kind (${payload.kindByte}) at index ${entry.index}.`,
          { suggestions: ['Upgrade this node to the version that wrote its log, or a newer one.'] },
        );
      default:
        assertNever(payload, 'payload');
    }
    const timeMs =
      entryMs === undefined ? this.#position.timeMs : Math.max(this.#position.timeMs ?? 0, entryMs);
    this.#position = {
      index: entry.index,
      term: entry.term,
      timeMs,
      configuration,
      ...(next === undefined ? {} : { level: next }),
    };
    this.#appliedBytes += ENTRY_BYTES + entry.command.length;
    this.#stateHashes.applied(entry.index);
  }

  #answer({ index, term }: Entry, command: Uint8Array, level: number, timeMs?: number): ApplyResult {
    return { type: 'answered', index, term, response: this.#machine.apply(index, command, level, timeMs) };
  }

  #wake(): void {
    for (const [readId, index] of this.#wanted) {
      if (index > this.lastApplied) continue;
      this.#wanted.delete(readId);
      this.#reads.resolve(readId);
    }
    this.#handlers.progressed();
  }
}

function tooMany(): RaftError {
  return new RaftError('too-many', 'This node has too many waiting reads. This one was refused.', {
    suggestions: ['Retry it later, and send fewer at a time.'],
  });
}

function tooSlow(index: LogIndex, why: string): RaftError {
  return new RaftError('unreachable', `The entry at index ${index} was not applied ${why}.`, {
    suggestions: ['raft top   # shows which disk or machine is slow'],
  });
}
