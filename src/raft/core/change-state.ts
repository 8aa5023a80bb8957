import type { LogIndex, NodeId } from '../model/brands.ts';
import type { Configuration } from '../model/configuration.ts';
import type { ChangeRefusal } from './effects.ts';

/**
 * A membership change in progress (§6). Its steps are log entries, so that another leader can continue from any of
 * them: add the learners, let them catch up, commit C_old,new, commit C_new.
 */
export interface MembershipChange {
  readonly changeId: number;
  /** C_new. */
  readonly target: Configuration;
  /** The configuration before the change, which is restored if the change fails. */
  readonly before: Configuration;
  readonly isForced: boolean;
  readonly reserved: readonly string[];
  /** The progress of each new voter; empty until they are learners. */
  readonly catchUps: Map<NodeId, CatchUp>;
  /** Set if the change has failed. The learners that were added for it are then removed again. */
  refusal: ChangeRefusal | null;
}

/**
 * The progress of a new voter. It receives the log in rounds: a round ends when it has everything that the log
 * contained at the start of the round (dissertation 4.2.1).
 */
export interface CatchUp {
  round: number;
  roundBeganMs: number;
  /** The round ends when the learner has the entries up to this index. */
  throughIndex: LogIndex;
  /** When matchIndex last increased. Once it is done: when it was last in contact. */
  progressMs: number;
  matchIndex: LogIndex;
  /** It stays so while it waits for other new voters: under load, their rounds may never end together. */
  isDone: boolean;
}
