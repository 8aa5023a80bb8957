import { collectLoggedConfigurations } from '../checks/durable-state.ts';
import type { SimNode } from '../node.ts';
import type { PersistBatch, Tap } from '../taps.ts';

/** The moments at which a fault harms a node most, with their descriptions. Random timing would rarely hit them. */
export const CRITICAL_MOMENTS = {
  heartbeat: 'while it is the leader',
  vote: 'before its vote is on disk',
  voted: 'just after a vote',
  election: 'just after its election',
  append: 'between sending an entry and syncing it',
  write: 'while it writes entries',
  synced: 'just after a sync',
  truncation: 'while it replaces entries',
  compaction: 'while it compacts its log',
  snapshot: 'while it receives a snapshot',
  installation: 'while it installs a snapshot',
  change: 'during a membership change',
  'hand-over': 'during a leadership transfer',
  start: 'just after it starts',
} as const;

export type CriticalMoment = keyof typeof CRITICAL_MOMENTS;

/** Detects when any node reaches a critical moment, and runs the action that is waiting for that moment. */
export class MomentDetector {
  readonly #waitingActions = new Map<CriticalMoment, ((node: SimNode) => void)[]>();

  /** Calls `action` once, synchronously, with the next node that reaches `moment`. */
  onNext(moment: CriticalMoment, action: (node: SimNode) => void): void {
    this.#waitingActions.set(moment, [...(this.#waitingActions.get(moment) ?? []), action]);
  }

  /** Creates the hooks that observe `node`'s disk writes and messages. */
  createTap(node: SimNode): Tap {
    const trigger = (moment: CriticalMoment) => this.#waitingActions.get(moment)?.shift()?.(node);
    let lastLeaderTerm = 0;
    return {
      onStoreOpened: () => trigger('start'),
      onWriteStarted: (batch) => trigger(getMomentForBatch(batch)),
      onWriteDurable: ({ hardState }) => trigger(hardState?.votedFor == null ? 'synced' : 'voted'),
      onRequestReceived: ({ type }) => void (type === 'installSnapshot' && trigger('snapshot')),
      onRequestSent: (_, { message }) => {
        if (message.type === 'timeoutNow') trigger('hand-over');
        if (message.type !== 'appendEntries') return;
        if (message.term > lastLeaderTerm) trigger('election');
        lastLeaderTerm = message.term;
        trigger('heartbeat');
        if (message.entries.length > 0)
          trigger(collectLoggedConfigurations(message.entries).length > 0 ? 'change' : 'append');
      },
    };
  }
}

function getMomentForBatch({ snapshot, truncateFrom, compactThrough, hardState }: PersistBatch): CriticalMoment {
  if (snapshot !== undefined) return 'installation';
  if (truncateFrom !== undefined) return 'truncation';
  if (compactThrough !== undefined) return 'compaction';
  return hardState?.votedFor == null ? 'write' : 'vote';
}
