// The evidence from which the planner works: typed facts, and no sentence to decide on.

import type { MemberStatus } from '../../client/protocol/schema.ts';
import type { ReplacementCause } from '../../raft/storage/pending-replacement.ts';

/** What names, sizes and small files show of a stopped local node's data directory. */
export type DirectoryState = { readonly path: string } & (
  | {
      /** `usable`: nothing speaks against a start. `new`: the node has yet to join. `empty`: it once had data. */
      readonly type: 'usable' | 'new' | 'empty' | 'damaged' | 'unreadable' | 'full' | 'other-cluster';
    }
  /** It has the data of another node of the same cluster. */
  | { readonly type: 'misplaced'; readonly owner: string }
  | { readonly type: 'pending'; readonly cause: ReplacementCause['type'] }
);

export interface NodeRef {
  readonly id: string | null;
  readonly name: string;
  readonly url: string;
}

/** A node of another cluster. */
export interface ForeignNode {
  readonly id: string;
  /** `predecessor`: our cluster was recovered from its cluster. `successor`: the reverse. */
  readonly relation: 'predecessor' | 'successor' | 'unknown';
  readonly hasLeader: boolean;
  /** Whether our cluster is known to have every write that this node may have acknowledged. */
  readonly isCovered: boolean;
}

export type Condition =
  /**
   * - `outdated`: it runs, but must rejoin before it can vote.
   * - `rebuilding`: it waits for a leader, to replace its damaged data.
   * - `superseded`: it stays out, with data from before a recovery.
   * - `silent`, `unreachable`, `unresolved`: it may be running.
   * - `displaced`: something else listens at its address.
   * - `refusing`: it rejects this program's certificate or release.
   */
  | {
      readonly type:
        | 'running'
        | 'outdated'
        | 'paused'
        | 'starting'
        | 'rebuilding'
        | 'superseded'
        | 'silent'
        | 'unreachable'
        | 'unresolved'
        | 'displaced'
        | 'refusing';
    }
  /** A node on another host has no `directory`. */
  | { readonly type: 'stopped'; readonly directory: DirectoryState | undefined }
  | { readonly type: 'foreign'; readonly responder: ForeignNode };

export interface NodeFacts extends NodeRef {
  readonly condition: Condition;
}

export interface Situation {
  readonly isLocal: boolean;
  readonly nodes: readonly NodeFacts[];
  /** Undefined if no member answers. */
  readonly members: readonly MemberStatus[] | undefined;
  readonly leader: NodeRef | undefined;
  /** Whether there is a leader, or nothing keeps the running voters from electing one. */
  readonly hasQuorum: boolean;
  /** Whether running voters cannot be elected, because they have truncated their logs. */
  readonly isElectionBlocked: boolean;
  readonly isChangingMembers: boolean;
  /** Whether a node waits on an empty directory, and no node that answers has an entry. */
  readonly mayBeNew?: boolean;
  /** The addresses at either end of a link that `raft cluster partition` blocks. */
  readonly cutUrls: readonly string[];
  /** An interrupted command that was replacing the files of all local nodes. */
  readonly unfinished: 'recovery' | 'restore' | undefined;
  /** The members of the cluster that this one was recovered from. */
  readonly formerMembers: readonly { readonly id: string; readonly url: string }[];
  /** The nodes whose removal the cluster is known to have committed. */
  readonly removedIds?: readonly string[];
}

/** A data directory that `raft recover plan` has read. */
export interface ExaminedNode extends NodeRef {
  readonly directory: string;
}
