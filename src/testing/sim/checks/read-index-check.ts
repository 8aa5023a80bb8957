import type { NodeId, Term } from '../../../raft/model/brands.ts';
import type { ReadIndexAnswer } from '../../../raft/ports.ts';
import type { WireMessage, WireReply } from '../../../raft/transport/wire.ts';
import type { Tap } from '../taps.ts';
import type { ReportViolation } from './term-check.ts';

/** A request for a read index, with the replies to the messages that were sent since it began. */
interface PendingRead {
  readonly term: Term;
  /** The leader's answers, each with the second follower that it may have counted. */
  readonly offers: { readonly index: number; readonly secondFollower: NodeId | undefined }[];
  readonly followersInTerm: Set<NodeId>;
}

/** Checks one follower's read indexes. A wrong one shows in the history only if a client reads a key that it misses. */
export class ReadIndexCheck implements Tap {
  readonly #getLastApplied: () => number;
  readonly #fail: ReportViolation;
  readonly #pendingReads = new Set<PendingRead>();

  constructor(getLastApplied: () => number, fail: ReportViolation) {
    this.#getLastApplied = getLastApplied;
    this.#fail = fail;
  }

  onStoreOpened(): void {
    this.#pendingReads.clear();
  }

  onReadIndexRequested(term: Term): (answer: ReadIndexAnswer | undefined) => void {
    const appliedIndex = this.#getLastApplied();
    const read: PendingRead = { term, offers: [], followersInTerm: new Set() };
    this.#pendingReads.add(read);
    return (answer) => {
      this.#pendingReads.delete(read);
      if (typeof answer !== 'number') return;
      const fail = (reason: string) => this.#fail('reads', `a follower gets the read index ${answer}, but ${reason}`);
      if (answer < appliedIndex) fail(`entry ${appliedIndex} was applied before it asked`);
      const isConfirmed = read.offers.some(
        ({ index, secondFollower }) =>
          index === answer && (secondFollower === undefined || read.followersInTerm.has(secondFollower)),
      );
      if (!isConfirmed) fail(`its second follower has not confirmed term ${term}`);
    };
  }

  onMessageSent({ secondFollower }: WireMessage): ((reply: WireReply) => void) | undefined {
    if (this.#pendingReads.size === 0) return undefined;
    const reads = [...this.#pendingReads];
    return (reply) => {
      if (reply.type !== 'answered') return;
      const { readIndex, currentTerm, hello } = reply;
      for (const { term, offers, followersInTerm } of reads) {
        if (typeof readIndex === 'number') offers.push({ index: readIndex, secondFollower: secondFollower?.id });
        if (currentTerm === term) followersInTerm.add(hello.id);
      }
    };
  }
}
