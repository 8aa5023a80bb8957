import { configurationsIn } from '../checks/durable-state.ts';
import type { SimNode } from '../node.ts';
import type { Batch, Tap } from '../taps.ts';

/** Moments at which a fault does the most harm. Each lasts for milliseconds, so a fault at a random time hardly ever meets one. */
export const MOMENTS = {
  heartbeat: 'while it leads',
  vote: 'between a vote and its disk',
  voted: 'just after a vote',
  election: 'just after its election',
  append: 'between sending an entry and its sync',
  write: 'while it writes entries',
  synced: 'just after a sync',
  truncation: 'while it replaces entries',
  compaction: 'while it deletes old log',
  snapshot: 'while a snapshot arrives',
  installation: 'while it installs a snapshot',
  change: 'during a change of members',
  'hand-over': 'during a hand-over',
  start: 'just after its start',
} as const;

export type Moment = keyof typeof MOMENTS;

/** Waits for moments on all nodes. */
export class Moments {
  readonly #waiting = new Map<Moment, ((node: SimNode) => void)[]>();

  /** Calls `action` with the next node that has this moment, in the middle of its work. */
  when(moment: Moment, action: (node: SimNode) => void): void {
    this.#waiting.set(moment, [...(this.#waiting.get(moment) ?? []), action]);
  }

  tapOf(node: SimNode): Tap {
    const meet = (moment: Moment) => this.#waiting.get(moment)?.shift()?.(node);
    let ledTerm = 0;
    return {
      opened: () => meet('start'),
      writing: (batch) => meet(momentOf(batch)),
      written: ({ hardState }) => meet(hardState?.votedFor == null ? 'synced' : 'voted'),
      received: ({ type }) => void (type === 'installSnapshot' && meet('snapshot')),
      sent: (_, { message }) => {
        if (message.type === 'timeoutNow') meet('hand-over');
        if (message.type !== 'appendEntries') return;
        if (message.term > ledTerm) meet('election');
        ledTerm = message.term;
        meet('heartbeat');
        if (message.entries.length > 0)
          meet(configurationsIn(message.entries).length > 0 ? 'change' : 'append');
      },
    };
  }
}

function momentOf({ snapshot, truncateFrom, compactThrough, hardState }: Batch): Moment {
  if (snapshot !== undefined) return 'installation';
  if (truncateFrom !== undefined) return 'truncation';
  if (compactThrough !== undefined) return 'compaction';
  return hardState?.votedFor == null ? 'write' : 'vote';
}
