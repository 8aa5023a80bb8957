// What the planner returns: steps as data. `wording.ts` turns them into commands and sentences.

import type { DirectoryState, ExaminedNode, NodeRef } from './situation.ts';

/**
 * - `none`: the step only reads, or asks a person to check something.
 * - `safe`: on the evidence, and after the checks before it, it costs no acknowledged write and no quorum, and creates
 *   no second cluster.
 * - `decision`: it may, or it changes which nodes you keep. Its text says what would be lost.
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
      readonly directory: 'new' | 'used' | undefined;
      /** Set for a remote node whose removal is on record. */
      readonly isRetired?: true;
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
        | 'mount'
        | 'status';
    };

/**
 * What a step acts against, as far as its action does not show that.
 * - `old-cluster`: the cluster that a recovery replaced, which may have writes that its successor lacks.
 * - `other-cluster`: an unrelated cluster.
 * - `unexamined`: a log that nobody has compared with the others.
 * - `membership`: somebody's choice to add or remove a node.
 */
export type Stake = 'old-cluster' | 'other-cluster' | 'unexamined' | 'membership';

export type Action =
  | ({ readonly action: 'check' } & Check)
  | { readonly action: 'start' | 'stop' | 'resume' | 'heal' }
  | { readonly action: 'renew'; readonly replacesAuthority?: boolean }
  | { readonly action: 'examine' | 'recover' | 'restore' }
  | { readonly action: 'transfer'; readonly reason?: string; readonly target?: NodeRef | undefined }
  | { readonly action: 'remove'; readonly replacement?: NodeRef }
  /** Adds a node that runs at `url`, or else a stopped one, which on another host joins through `target`. */
  | { readonly action: 'add'; readonly url?: string; readonly needsServer?: boolean; readonly target?: NodeRef }
  | { readonly action: 'rejoin'; readonly target: NodeRef | undefined }
  | { readonly action: 'repair'; readonly directory: string; readonly donor: ExaminedNode }
  | { readonly action: 'finish'; readonly cause: 'recovery' | 'restore' | 'rejoin' };

interface Circumstances {
  readonly stake?: Stake | undefined;
  /** Whether the step is only an alternative to those before it. */
  readonly isFallback?: boolean;
  /** Set for a node on another host, which the commands of a local cluster do not reach. */
  readonly isRemote?: boolean;
}

/** What to do. It has no risk: only `judgeRisk` says what it may cost. */
export type PlannedStep = Action & Circumstances & { readonly nodes: readonly NodeRef[] };

/** Returns one step, or none if there are no nodes to take it for. */
export function planStep(nodes: readonly NodeRef[], step: Action & Circumstances): readonly PlannedStep[] {
  return nodes.length === 0 ? [] : [{ ...step, nodes }];
}

export function planCheck(nodes: readonly NodeRef[], check: Check): readonly PlannedStep[] {
  return planStep(nodes, { action: 'check', ...check });
}

export interface Wording {
  /** A sentence of its own, or the words that lead to `command`, such as its condition. */
  readonly text?: string | undefined;
  readonly command?: string;
  /** Printed below `command`, and so never a condition. */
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
  /** Whether the step is only an alternative, for when those before it are impossible or not what you want. */
  readonly isFallback: boolean;
  /** The command, or null if there is none. A word in capitals, such as `DIR`, is for you to fill in. */
  readonly command: string | null;
  /** The step as text, in the form of a problem's `suggestions`. */
  readonly suggestions: readonly string[];
  /** The position in `problems` of the one that the step remedies. Missing if there is none. */
  readonly problem?: number;
}
