// What a system's `planRecovery()` gets and returns. It chooses the data from which to recover a cluster that has lost
// a majority: a server's log, or a "saved state" (a snapshot or database next to a log).

import type { SuggestedArgs } from '../../lib/text/suggestion.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { Peer } from './metadata.ts';

/** Errors: `configuration`, if the servers are from different clusters. */
export type PlanRecovery = (
  candidates: readonly Candidate[],
  directoriesWithoutLog: readonly string[],
) => Promise<RecoveryChoice>;

/** A server with a log, after its files were checked and its log was compared with the others. */
export interface Candidate extends RecoveryDiagnosis {
  readonly name: string;
  /** The arguments that name it in a suggested command. */
  readonly logArguments: SuggestedArgs;
  readonly memberId: string | undefined;
  /** The last entry in its log or saved state. */
  readonly lastPosition: Position | undefined;
  /** The last entry that its log shows as committed, or that its database has applied. */
  readonly commitIndex: bigint;
  readonly standing: 'newest' | 'behind' | 'diverged' | 'unknown';
  /** Whether the log is readable up to its end, ends in damage or a torn write, or has no entries. */
  readonly logExtent: 'complete' | 'partial' | 'none';
  readonly isLogDamaged: boolean;
  /** Whether a cluster can continue from its files as they are. */
  readonly isUsable: boolean;
  readonly survivor: Survivor | undefined;
}

/** What the files beside a log show about its server. */
export interface Survivor {
  readonly id: string | undefined;
  /** Quoted for a shell. */
  readonly dataDirectory: string | undefined;
  readonly existingFileNames: readonly string[];
  /** The last entry in its newest intact snapshot or in `vault.db`. */
  readonly state: Position | undefined;
  /** The servers of its last configuration. */
  readonly peers: readonly Peer[];
}

/** What can be recovered from a server. */
export interface RecoveryDiagnosis {
  /** A database that can still be restored. Set only if the server's files have a problem. */
  readonly restorable?: RestorableState | undefined;
  /** Set if the server's own data is good: the last entry that it keeps as the only member, and the commands for that. */
  readonly asOnlyMember?: RestorableState | undefined;
  readonly isLearner?: boolean;
  /** What etcd's database records, even if it is damaged. Undefined if there is no database. */
  readonly recorded?: RecordedProgress | undefined;
  /** Returns the steps that recover the most from a damaged server, together with the data directories of others. */
  readonly suggestRescue?: ((otherQuotedPaths: readonly string[]) => readonly string[]) | undefined;
}

export interface RecordedProgress {
  /** The last entry that the database has applied; undefined if damage hides it. */
  readonly appliedIndex: bigint | undefined;
  /** Sorted. Empty if damage may hide some of them. */
  readonly memberIds: readonly string[];
}

/** An intact database from which a new cluster can be bootstrapped, whatever is wrong with the log. */
export interface RestorableState {
  /** The index of the last entry applied to the database. */
  readonly appliedIndex: bigint;
  /** The shell commands and comments that restore it, one per line. */
  readonly commands: readonly string[];
}

export interface RecoverySource {
  /** The name of the log that contains the most acknowledged entries. */
  readonly log: string;
  /** The shell commands that recover the cluster, one per line. Empty if the files lack a value that they need. */
  readonly command: string;
  /** What is lost and, if there is no command, what to do instead. */
  readonly notes: readonly string[];
  /** Lines of advice to follow before the command. */
  readonly firstSteps?: readonly string[];
  /** Set if the command restores a saved state, because no intact server is as up to date. */
  readonly isRestore?: true;
}

export interface RecoveryChoice {
  /** Undefined if the logs do not show which is best, or if no server would start and no saved state is intact. */
  readonly best: RecoverySource | undefined;
  /** The names of the servers whose log is missing, or whose log, snapshot or database is damaged. */
  readonly damagedServers: readonly string[];
  /** The damaged servers with entries that `best` lacks and that may have been acknowledged. */
  readonly newerServers: readonly string[];
  /** Set if a repair or a salvage may keep more than `best`: the damaged server, and the steps. */
  readonly rescue?:
    | { readonly log: string; readonly steps: readonly string[]; readonly isKnownNewest: boolean }
    | undefined;
  /** What to know before following any of the advice. */
  readonly warnings?: readonly string[];
  /** Each of raft's own logs that is damaged, with the log most likely to have its missing entries. */
  readonly repairs?: readonly { readonly log: string; readonly donor: string }[];
}

/** Whether `one` is more up to date than `other` (§5.4.1). Undefined stands for an empty log. */
export function isNewerPosition(one: Position | undefined, other: Position | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return one.term === other.term ? one.index > other.index : one.term > other.term;
}

/** Returns the usable servers, the most up to date first. Equal ones keep their order. */
export function rankUsable(candidates: readonly Candidate[]): readonly Candidate[] {
  return candidates
    .filter(({ isUsable }) => isUsable)
    .sort(
      (a, b) =>
        Number(b.standing === 'newest') - Number(a.standing === 'newest') ||
        Number(isNewerPosition(b.lastPosition, a.lastPosition)) -
          Number(isNewerPosition(a.lastPosition, b.lastPosition)),
    );
}
