import type { Program } from './value-words.ts';

/** What the operators of a program type. */
export interface Commands {
  readonly program: Program;
  /** What a server has of the cluster, in its data directory. The rest stays: its id, keys and certificates. */
  readonly state: readonly string[];
  /** Where the id of a server is, if not in its data directory. */
  readonly idIs: string;
  /** Works also if the server is no member any more, because another one has gone on alone. */
  readonly removePeer: (id: string) => string;
  /** Where the others reach it, by default. */
  readonly port: number;
  /** Makes an empty server a member. */
  readonly afterStart: readonly string[];
  /** How it goes on with the state beside its log, if it only needs to start without a log. Others need a backup. */
  readonly fromState?: readonly string[];
  /** Gives a running cluster the state of a backup. */
  readonly restoreFile: (path: string) => string;
  /** Gives a new cluster the state of a backup. */
  readonly restore: (backup: string) => readonly string[];
}
