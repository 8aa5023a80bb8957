import { type LeaderHint, RaftError } from '../../lib/errors.ts';
import { WATCH_HEARTBEAT_MS, WATCHES_MAX } from '../../lib/limits.ts';
import type { CoreState } from '../core/state.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import type { OpenWatchOptions, Watch, WatchNews } from '../service.ts';
import type { Change, ChangeHistory, ChangePage, ChangeSelector, StateMachine } from '../state-machine.ts';
import type { Applier } from './applier.ts';

export interface WatchesParts {
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly core: Pick<CoreState, 'role'>;
  readonly applier: Pick<Applier, 'lastApplied'>;
  /** Returns the leader, if this server knows it. */
  getLeader(): LeaderHint | undefined;
  /** Returns an index that covers every command acknowledged before the call (dissertation 6.4). */
  readIndex(options: OpenWatchOptions): Promise<LogIndex>;
}

/**
 * The open watches of one server. Each is a position in the state machine's change history and reads its changes on
 * demand, so a slow reader uses no memory. A reader that falls behind the retained history gets `compacted`.
 */
export class Watches {
  readonly #parts: WatchesParts;
  readonly #open = new Set<OpenWatch>();
  /** The number of watches that are still determining their start index. They count toward the limit. */
  #openingCount = 0;
  #isStopped = false;

  constructor(parts: WatchesParts) {
    this.#parts = parts;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Opens a watch. Errors: see `RaftService.watch`. */
  async open(selector: ChangeSelector, options: OpenWatchOptions): Promise<Watch> {
    const { machine, applier } = this.#parts;
    const history = machine.changes;
    if (history === undefined) throw createWatchUnsupportedError();
    if (this.#open.size + this.#openingCount >= WATCHES_MAX) throw createTooManyWatchesError();
    this.#openingCount++;
    try {
      // Index 0 precedes the first entry, so a watch from 0 starts at 1.
      const from = logIndex(Math.max(1, options.from ?? (await this.#readNextIndex(options))));
      if (this.#isStopped) throw createStoppingError();
      if (from <= applier.lastApplied && from < history.oldestIndex)
        throw createCompactedError(from, history.oldestIndex);
      const watch: OpenWatch = new OpenWatch(this.#parts, history, selector, {
        from,
        together: options.together === true,
        onClose: () => this.#open.delete(watch),
      });
      this.#open.add(watch);
      return watch;
    } finally {
      this.#openingCount--;
    }
  }

  /** Wakes all watches. Call it after entries are applied. */
  wake(): void {
    for (const watch of this.#open) watch.wake();
  }

  stop(): void {
    this.#isStopped = true;
    for (const watch of this.#open) watch.stop();
  }

  /**
   * Returns the index after the last acknowledged command. Only the leader knows it, because a follower may be
   * behind.
   */
  async #readNextIndex(options: OpenWatchOptions): Promise<LogIndex> {
    if (this.#parts.core.role !== 'leader') throw createWatchNeedsLeaderError(this.#parts.getLeader());
    return logIndex((await this.#parts.readIndex(options)) + 1);
  }
}

class OpenWatch implements Watch {
  readonly #parts: WatchesParts;
  readonly #history: ChangeHistory;
  readonly #selector: ChangeSelector;
  readonly #allowsSharedIndex: boolean;
  readonly #onClose: () => void;
  /** Changes before this index have been delivered. */
  #nextIndex: LogIndex;
  #phase: 'new' | 'open' | 'closed' | 'stopped' = 'new';
  #wake: () => void = () => {};

  constructor(
    parts: WatchesParts,
    history: ChangeHistory,
    selector: ChangeSelector,
    {
      from,
      together,
      onClose,
    }: { readonly from: LogIndex; readonly together: boolean; readonly onClose: () => void },
  ) {
    this.#parts = parts;
    this.#history = history;
    this.#selector = selector;
    this.#nextIndex = from;
    this.#allowsSharedIndex = together;
    this.#onClose = onClose;
  }

  async next(): Promise<WatchNews | undefined> {
    const { clock } = this.#parts;
    const isFirst = this.#phase === 'new';
    if (isFirst) this.#phase = 'open';
    const heartbeatDueMs = clock.nowMs() + (isFirst ? 0 : WATCH_HEARTBEAT_MS);
    for (;;) {
      if (this.#phase === 'stopped') throw createStoppingError();
      if (this.#phase === 'closed') return undefined;
      const { changes, isMore } = this.#readPage();
      const remainingMs = heartbeatDueMs - clock.nowMs();
      if (changes.length > 0 || remainingMs <= 0) return this.#buildUpdate(changes);
      await this.#waitForWake(isMore ? 0 : remainingMs);
    }
  }

  close(): void {
    if (this.#phase === 'closed') return;
    this.#phase = 'closed';
    this.#onClose();
    this.#wake();
  }

  wake(): void {
    this.#wake();
  }

  stop(): void {
    if (this.#phase !== 'closed') this.#phase = 'stopped';
    this.#wake();
  }

  /** Reads the next page of applied changes. */
  #readPage(): { readonly changes: readonly Change[]; readonly isMore: boolean } {
    const { lastApplied } = this.#parts.applier;
    if (this.#nextIndex > lastApplied) return { changes: [], isMore: false };
    const { oldestIndex } = this.#history;
    if (this.#nextIndex < oldestIndex) throw createCompactedError(this.#nextIndex, oldestIndex);
    const page = this.#history.read(this.#nextIndex, this.#selector);
    const { changes, next } = this.#allowsSharedIndex ? page : truncateAtMultiKeyEntry(page);
    this.#nextIndex = next ?? logIndex(lastApplied + 1);
    return { changes, isMore: next !== undefined };
  }

  #buildUpdate(changes: readonly Change[]): WatchNews {
    const { applier, getLeader } = this.#parts;
    const index = logIndex(Math.min(this.#nextIndex - 1, applier.lastApplied));
    return { changes, index, leader: getLeader() };
  }

  /** Waits until `wake` is called, or for `ms`. With 0, only yields to the event loop. */
  #waitForWake(ms: number): Promise<void> {
    const { clock } = this.#parts;
    return new Promise((resolve) => {
      if (ms === 0) {
        clock.soon(resolve);
        return;
      }
      const cancel = clock.after(ms, () => this.#wake());
      this.#wake = () => {
        this.#wake = () => {};
        cancel();
        resolve();
      };
    });
  }
}

/**
 * Truncates a page before the first entry that changes several keys. Throws `unsupported` if the page starts with
 * such an entry.
 */
function truncateAtMultiKeyEntry(page: ChangePage): ChangePage {
  const { changes } = page;
  const end = changes.findIndex(({ index }, position) => index === changes[position + 1]?.index);
  if (end === -1) return page;
  const next = changes[end]?.index;
  if (end > 0) return { changes: changes.slice(0, end), next };
  throw new RaftError(
    'unsupported',
    `Entry ${next} changes several keys, and this watch expects one per index.`,
    {
      suggestions: [`Watch from index ${next} with together=true, or with watchBatches of the client.`],
    },
  );
}

function createWatchUnsupportedError(): RaftError {
  return new RaftError('unsupported', 'The state machine of this cluster does not support watches.', {
    suggestions: ['Use the key-value store: raft node run --machine kv'],
  });
}

function createTooManyWatchesError(): RaftError {
  return new RaftError('too-many', `This node has reached its limit of ${WATCHES_MAX} watches.`, {
    suggestions: ['Use another node, or watch a prefix instead of many keys.'],
  });
}

function createCompactedError(from: LogIndex, oldest: LogIndex): RaftError {
  return new RaftError(
    'compacted',
    `Changes since index ${from} are no longer available. The oldest are from index ${oldest}.`,
    {
      suggestions: [
        'raft kv watch   # starts with the next change',
        'raft kv list --json   # shows the current values',
      ],
    },
  );
}

function createWatchNeedsLeaderError(leader: LeaderHint | undefined): RaftError {
  const message = 'Only the leader can start a watch without an index, and this node is not the leader.';
  return new RaftError(leader === undefined ? 'no-leader' : 'not-leader', message, {
    suggestions: ['Use the leader, or give a start index, which any node can serve.'],
    ...(leader === undefined ? {} : { leader }),
  });
}

function createStoppingError(): RaftError {
  return new RaftError('stopping', 'The node is stopping.', {
    suggestions: ['Continue on another node, from the index after the last change.'],
  });
}
