// What the planner returns: steps as data. `wording.ts` turns them into commands and sentences.

import type { DirectoryState, ExaminedNode, NodeRef } from './situation.ts';

/**
 * - `none`: the step only reads, or leaves it to the operator whether anything should change.
 * - `safe`: on the evidence, and after the checks before it, it costs no acknowledged write and no quorum, and creates
 *   no second cluster.
 * - `decision`: it may. Its text says what would be lost.
 */
export type Risk = 'none' | 'safe' | 'decision';

/** What a person is asked to find out or put right. */
export type Check =
  | { readonly check: 'directory'; readonly directory: DirectoryState }
  | { readonly check: 'repair'; readonly directory: string }
  | { readonly check: 'link'; readonly url: string }
  /** `leaderless` are the nodes of the cluster that has no leader, if one has none. */
  | { readonly check: 'which-cluster'; readonly leaderless: readonly NodeRef[] }
  /** Whether a node that is not a member should be one. A local node has a `directory`. */
  | {
      readonly check: 'former-member';
      readonly leader: NodeRef;
      readonly directory: DirectoryState['type'] | undefined;
    }
  | {
      readonly check:
        | 'before-start'
        | 'output'
        | 'process'
        | 'network'
        | 'address'
        | 'port'
        | 'missing-data'
        | 'status';
    };

/** What a rejoin may give up. */
export type Stake = 'other-cluster' | 'old-cluster' | 'divergence';

export type Action =
  | ({ readonly action: 'check' } & Check)
  | { readonly action: 'start' | 'stop' | 'resume' | 'heal' | 'remove' | 'transfer' | 'renew' }
  | { readonly action: 'examine' | 'recover' | 'restore' }
  | { readonly action: 'add'; readonly url: string; readonly needsServer?: boolean }
  | { readonly action: 'rejoin'; readonly target: NodeRef | undefined; readonly stake?: Stake | undefined }
  | { readonly action: 'repair'; readonly directory: string; readonly donor: ExaminedNode }
  | { readonly action: 'finish'; readonly cause: 'recovery' | 'restore' | 'rejoin' };

export type PlannedStep = Action & {
  readonly nodes: readonly NodeRef[];
  readonly risk: Risk;
  /** Whether the step is only for when those before it turn out to be impossible. */
  readonly isFallback?: boolean;
  /** Set for a member on another host, which the commands of a local cluster do not reach. */
  readonly isRemote?: boolean;
};

export interface Wording {
  /** A sentence of its own, or the words that lead to `command`. */
  readonly text?: string | undefined;
  readonly command?: string;
  readonly reason?: string | undefined;
  readonly before?: readonly string[];
  readonly after?: readonly string[];
  readonly isOnHost?: boolean;
}

/** One thing to do next. After each step that changes something, ask again: the later ones may no longer apply. */
export interface Step {
  /** `check` is for a person. `examine` is `raft recover plan`, and `finish` repeats an interrupted command. */
  readonly action: PlannedStep['action'];
  /** What a `check` is about. */
  readonly check?: Check['check'];
  /** The names of the nodes that the step is about. */
  readonly nodes: readonly string[];
  /** Where to take the step: `here`, like the command that printed it, or on the `host` of each of `nodes`. */
  readonly place: 'here' | 'host';
  /** What the step may cost. */
  readonly risk: Risk;
  /** Whether the step is only for when those before it turn out to be impossible. */
  readonly isFallback: boolean;
  /** The command, or null if there is none. A word in capitals, such as `DIR`, is for you to fill in. */
  readonly command: string | null;
  /** The step as text, in the form of a problem's `suggestions`. */
  readonly suggestions: readonly string[];
  /** The position in `problems` of the one that the step remedies. Missing if there is none. */
  readonly problem?: number;
}
