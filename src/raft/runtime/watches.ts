import { type LeaderHint, RaftError } from '../../lib/errors.ts';
import { WATCH_HEARTBEAT_MS, WATCHES_MAX } from '../../lib/limits.ts';
import type { CoreState } from '../core/state.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import type { OpenWatchOptions, Watch, WatchNews } from '../service.ts';
import type { Change, ChangeHistory, ChangePage, ChangeSelector, StateMachine } from '../state-machine.ts';
import type { Applier } from './applier.ts';

export interface WatchedServer {
  readonly machine: StateMachine;
  readonly clock: Clock;
  readonly core: Pick<CoreState, 'role'>;
  readonly applier: Pick<Applier, 'lastApplied'>;
  /** The leader, if this server knows it. */
  leader(): LeaderHint | undefined;
  /** An index that covers every command acknowledged before the call (dissertation 6.4). */
  readIndex(options: OpenWatchOptions): Promise<LogIndex>;
}

/**
 * The watches of one server. Each is a position in the machine's history and reads its changes on demand, so a slow
 * reader uses no memory. A reader that falls behind the history gets `compacted`.
 */
export class Watches {
  readonly #server: WatchedServer;
  readonly #open = new Set<OpenWatch>();
  /** Watches that count towards the limit while their start index is being determined. */
  #opening = 0;
  #isStopped = false;

  constructor(server: WatchedServer) {
    this.#server = server;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Errors: see `RaftService.watch`. */
  async open(selector: ChangeSelector, options: OpenWatchOptions): Promise<Watch> {
    const { machine, applier } = this.#server;
    const history = machine.changes;
    if (history === undefined) throw unwatchable();
    if (this.#open.size + this.#opening >= WATCHES_MAX) throw tooMany();
    this.#opening++;
    try {
      // Index 0 precedes the first entry, so a watch from 0 starts at 1.
      const from = logIndex(Math.max(1, options.from ?? (await this.#afterNow(options))));
      if (this.#isStopped) throw stopping();
      if (from <= applier.lastApplied && from < history.oldestIndex)
        throw compacted(from, history.oldestIndex);
      const watch: OpenWatch = new OpenWatch(this.#server, history, selector, {
        from,
        together: options.together === true,
        whenClosed: () => this.#open.delete(watch),
      });
      this.#open.add(watch);
      return watch;
    } finally {
      this.#opening--;
    }
  }

  /** More entries have been applied. */
  wake(): void {
    for (const watch of this.#open) watch.wake();
  }

  stop(): void {
    this.#isStopped = true;
    for (const watch of this.#open) watch.stop();
  }

  /** The index after the last acknowledged command. Only the leader knows it: a follower may be behind. */
  async #afterNow(options: OpenWatchOptions): Promise<LogIndex> {
    if (this.#server.core.role !== 'leader') throw notLeader(this.#server.leader());
    return logIndex((await this.#server.readIndex(options)) + 1);
  }
}

class OpenWatch implements Watch {
  readonly #server: WatchedServer;
  readonly #history: ChangeHistory;
  readonly #selector: ChangeSelector;
  readonly #together: boolean;
  readonly #whenClosed: () => void;
  /** Changes before this index have been delivered. */
  #next: LogIndex;
  #phase: 'new' | 'open' | 'closed' | 'stopped' = 'new';
  #wake: () => void = () => {};

  constructor(
    server: WatchedServer,
    history: ChangeHistory,
    selector: ChangeSelector,
    {
      from,
      together,
      whenClosed,
    }: { readonly from: LogIndex; readonly together: boolean; readonly whenClosed: () => void },
  ) {
    this.#server = server;
    this.#history = history;
    this.#selector = selector;
    this.#next = from;
    this.#together = together;
    this.#whenClosed = whenClosed;
  }

  async next(): Promise<WatchNews | undefined> {
    const { clock } = this.#server;
    const isFirst = this.#phase === 'new';
    if (isFirst) this.#phase = 'open';
    const heartbeatMs = clock.nowMs() + (isFirst ? 0 : WATCH_HEARTBEAT_MS);
    for (;;) {
      if (this.#phase === 'stopped') throw stopping();
      if (this.#phase === 'closed') return undefined;
      const { changes, isMore } = this.#read();
      const leftMs = heartbeatMs - clock.nowMs();
      if (changes.length > 0 || leftMs <= 0) return this.#news(changes);
      await this.#pause(isMore ? 0 : leftMs);
    }
  }

  close(): void {
    if (this.#phase === 'closed') return;
    this.#phase = 'closed';
    this.#whenClosed();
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
  #read(): { readonly changes: readonly Change[]; readonly isMore: boolean } {
    const { lastApplied } = this.#server.applier;
    if (this.#next > lastApplied) return { changes: [], isMore: false };
    const { oldestIndex } = this.#history;
    if (this.#next < oldestIndex) throw compacted(this.#next, oldestIndex);
    const page = this.#history.read(this.#next, this.#selector);
    const { changes, next } = this.#together ? page : singleChanges(page);
    this.#next = next ?? logIndex(lastApplied + 1);
    return { changes, isMore: next !== undefined };
  }

  #news(changes: readonly Change[]): WatchNews {
    const { applier, leader } = this.#server;
    const index = logIndex(Math.min(this.#next - 1, applier.lastApplied));
    return { changes, index, leader: leader() };
  }

  /** Waits until `wake` is called, or for `ms`. With 0, only yields to other work. */
  #pause(ms: number): Promise<void> {
    const { clock } = this.#server;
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

/** The page up to the first entry with several changes. Throws `unsupported` if it begins with that entry. */
function singleChanges(page: ChangePage): ChangePage {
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

function unwatchable(): RaftError {
  return new RaftError('unsupported', 'The state machine of this cluster does not support watches.', {
    suggestions: ['Use the key-value store: raft node run --machine kv'],
  });
}

function tooMany(): RaftError {
  return new RaftError('too-many', `This node has reached its limit of ${WATCHES_MAX} watches.`, {
    suggestions: ['Use another node, or watch a prefix instead of many keys.'],
  });
}

function compacted(from: LogIndex, oldest: LogIndex): RaftError {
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

function notLeader(leader: LeaderHint | undefined): RaftError {
  const message = 'Only the leader can start a watch without an index, and this node is not the leader.';
  return new RaftError(leader === undefined ? 'no-leader' : 'not-leader', message, {
    suggestions: ['Use the leader, or give a start index, which any node can serve.'],
    ...(leader === undefined ? {} : { leader }),
  });
}

function stopping(): RaftError {
  return new RaftError('stopping', 'The node is stopping.', {
    suggestions: ['Continue on another node, from the index after the last change.'],
  });
}
