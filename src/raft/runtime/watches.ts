import { getErrorMessage, type LeaderHint, RaftError } from '../../lib/errors.ts';
import { WATCH_HEARTBEAT_MS, WATCHES_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { CoreState } from '../core/state.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import type { OpenWatchOptions, Watch, WatchNews } from '../service.ts';
import type { Change, ChangeHistory, ChangePage, ChangeSelector, StateMachine } from '../state-machine.ts';
import type { Applier } from './applier.ts';

export interface WatchesDeps {
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly core: Pick<CoreState, 'role'>;
  readonly applier: Pick<Applier, 'lastApplied' | 'waitUntilApplied'>;
  getLeader(): LeaderHint | undefined;
  /** Returns a log index at or above that of every command acknowledged before the call (dissertation 6.4). */
  readIndex(options: OpenWatchOptions): Promise<LogIndex>;
}

/**
 * The open watches of one server. Each is a cursor into the state machine's change history, so nothing is buffered
 * for a slow reader. A reader that falls behind the retained history gets the error `compacted`.
 */
export class Watches {
  readonly #deps: WatchesDeps;
  readonly #openWatches = new Set<OpenWatch>();
  /** The number of watches that are still determining their start index. They count toward the limit. */
  #openingCount = 0;
  #isStopped = false;

  constructor(deps: WatchesDeps) {
    this.#deps = deps;
  }

  get count(): number {
    return this.#openWatches.size;
  }

  /** For the errors, see `RaftService.watch`. */
  async open(selector: ChangeSelector, options: OpenWatchOptions): Promise<Watch> {
    const { machine, applier } = this.#deps;
    const history = machine.changes;
    if (history === undefined) throw createWatchUnsupportedError();
    if (this.#openWatches.size + this.#openingCount >= WATCHES_MAX) throw createTooManyWatchesError();
    this.#openingCount++;
    try {
      // Index 0 precedes the first entry, so a watch from 0 starts at 1.
      const from = logIndex(Math.max(1, options.from ?? (await this.#fetchStartIndex(history, options))));
      if (this.#isStopped) throw createStoppingError();
      if (from <= applier.lastApplied && from < history.oldestIndex)
        throw createCompactedError(from, history.oldestIndex);
      const watch: OpenWatch = new OpenWatch(this.#deps, {
        history,
        selector,
        from,
        allowsMultiKeyEntries: options.together === true,
        onClose: () => this.#openWatches.delete(watch),
      });
      this.#openWatches.add(watch);
      return watch;
    } finally {
      this.#openingCount--;
    }
  }

  /** Call this after entries are applied. */
  wake(): void {
    for (const watch of this.#openWatches) watch.wake();
  }

  stop(): void {
    this.#isStopped = true;
    for (const watch of this.#openWatches) watch.stop();
  }

  /** Returns the index after the last acknowledged command, which only the leader knows. */
  async #fetchStartIndex(history: ChangeHistory, options: OpenWatchOptions): Promise<number> {
    const { core, applier, getLeader, readIndex } = this.#deps;
    if (core.role === 'leader') return (await readIndex(options)) + 1;
    if (options.relay !== true || getLeader() === undefined) throw createWatchNeedsLeaderError(getLeader());
    // Both waits end before the client gives up on this node, so that it learns the reason and the leader's address.
    const limits = { ...options, timeoutMs: WATCH_HEARTBEAT_MS };
    try {
      const index = await readIndex(limits);
      // A client resumes after the index of the first heartbeat, which is at most the last applied one.
      await applier.waitUntilApplied(index, { ...limits, signal: options.signal });
      // A snapshot may have taken this node past the read index. A client would not retry after `compacted`.
      if (index + 1 < history.oldestIndex) throw createCompactedError(logIndex(index + 1), history.oldestIndex);
      return index + 1;
    } catch (error) {
      options.signal?.throwIfAborted();
      const message = `This node could not catch up with the leader: ${getErrorMessage(error)}`;
      throw createWatchNeedsLeaderError(getLeader(), message);
    }
  }
}

interface Subscription {
  readonly history: ChangeHistory;
  readonly selector: ChangeSelector;
  readonly from: LogIndex;
  readonly allowsMultiKeyEntries: boolean;
  onClose(): void;
}

class OpenWatch implements Watch {
  readonly #deps: WatchesDeps;
  readonly #subscription: Subscription;
  /** Changes before this index have been delivered. */
  #nextIndex: LogIndex;
  /** `new` until the first `next`; `closed` by the reader; `stopped` because the node is stopping. */
  #phase: 'new' | 'open' | 'closed' | 'stopped' = 'new';
  #resolveWait: () => void = () => {};

  constructor(deps: WatchesDeps, subscription: Subscription) {
    this.#deps = deps;
    this.#subscription = subscription;
    this.#nextIndex = subscription.from;
  }

  /** Waits for changes, or returns an empty heartbeat update. The first call does not wait. Undefined once closed. */
  async next(): Promise<WatchNews | undefined> {
    const { clock } = this.#deps;
    const isFirstCall = this.#phase === 'new';
    if (isFirstCall) this.#phase = 'open';
    const heartbeatDueAtMs = clock.nowMs() + (isFirstCall ? 0 : WATCH_HEARTBEAT_MS);
    for (;;) {
      if (this.#phase === 'stopped') throw createStoppingError();
      if (this.#phase === 'closed') return undefined;
      const { changes, hasMore } = this.#readPage();
      const remainingMs = heartbeatDueAtMs - clock.nowMs();
      if (changes.length > 0 || remainingMs <= 0) return this.#buildUpdate(changes);
      await this.#waitForWake(hasMore ? 0 : remainingMs);
    }
  }

  close(): void {
    if (this.#phase === 'closed') return;
    this.#phase = 'closed';
    this.#subscription.onClose();
    this.#resolveWait();
  }

  wake(): void {
    this.#resolveWait();
  }

  stop(): void {
    if (this.#phase !== 'closed') this.#phase = 'stopped';
    this.#resolveWait();
  }

  #readPage(): { readonly changes: readonly Change[]; readonly hasMore: boolean } {
    const { lastApplied } = this.#deps.applier;
    if (this.#nextIndex > lastApplied) return { changes: [], hasMore: false };
    const { history, selector, allowsMultiKeyEntries } = this.#subscription;
    const { oldestIndex } = history;
    if (this.#nextIndex < oldestIndex) throw createCompactedError(this.#nextIndex, oldestIndex);
    const page = history.read(this.#nextIndex, selector);
    const { changes, next } = allowsMultiKeyEntries ? page : truncateAtMultiKeyEntry(page);
    this.#nextIndex = next ?? logIndex(lastApplied + 1);
    return { changes, hasMore: next !== undefined };
  }

  #buildUpdate(changes: readonly Change[]): WatchNews {
    const { applier, getLeader } = this.#deps;
    const index = logIndex(Math.min(this.#nextIndex - 1, applier.lastApplied));
    return { changes, index, leader: getLeader() };
  }

  /** Waits until `wake` is called, or for `timeoutMs`. With 0, only yields to the event loop. */
  #waitForWake(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps;
    return new Promise((resolve) => {
      if (timeoutMs === 0) {
        clock.soon(resolve);
        return;
      }
      const cancelTimer = clock.after(timeoutMs, () => this.#resolveWait());
      this.#resolveWait = () => {
        this.#resolveWait = () => {};
        cancelTimer();
        resolve();
      };
    });
  }
}

/** Truncates a page before the first entry that changes several keys. Throws if nothing would be left. */
function truncateAtMultiKeyEntry(page: ChangePage): ChangePage {
  const { changes } = page;
  const multiKeyPosition = changes.findIndex(({ index }, position) => index === changes[position + 1]?.index);
  if (multiKeyPosition === -1) return page;
  const next = changes[multiKeyPosition]?.index;
  if (multiKeyPosition > 0) return { changes: changes.slice(0, multiKeyPosition), next };
  throw new RaftError('unsupported', `Entry ${next} changes several keys, and this watch expects one per index.`, {
    suggestions: [`Watch from index ${next} with together=true, or use the client's watchBatches.`],
  });
}

function createWatchUnsupportedError(): RaftError {
  return new RaftError('unsupported', 'The state machine of this cluster does not support watches.', {
    suggestions: [`Use the key-value store: ${suggest('node run', [{ 'data-dir': 'DIR', machine: 'kv' }])}`],
  });
}

function createTooManyWatchesError(): RaftError {
  return new RaftError('too-many', `This node has reached its limit of ${WATCHES_MAX} watches.`, {
    suggestions: ['Use another node, or watch a prefix instead of many keys.'],
  });
}

function createCompactedError(from: LogIndex, oldestIndex: LogIndex): RaftError {
  return new RaftError(
    'compacted',
    `Changes since index ${from} are no longer available. The oldest are from index ${oldestIndex}.`,
    {
      suggestions: [
        suggest('kv watch', [], 'starts with the next change'),
        suggest('kv list', [{ json: true }], 'shows the current values'),
      ],
    },
  );
}

function createWatchNeedsLeaderError(
  leader: LeaderHint | undefined,
  message = 'Only the leader can start a watch without an index, and this node is not the leader.',
): RaftError {
  return new RaftError(leader === undefined ? 'no-leader' : 'not-leader', message, {
    suggestions: ['Use the leader, or give a start index, which any node can serve.'],
    ...(leader === undefined ? {} : { leader }),
  });
}

function createStoppingError(): RaftError {
  return new RaftError('stopping', 'The node is stopping.', {
    suggestions: ['Resume on another node, from the index after the last change.'],
  });
}
