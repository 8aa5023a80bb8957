// Decides which requests of an API server succeeded, where the log has no exact state to start from. Each request
// compares the revision at which the server last read the key, so it also shows the outcome of earlier requests.

import type { DatabaseSurvey } from '../history/survey.ts';

export type DatabaseEnd = Pick<DatabaseSurvey, 'index' | 'lastRevision'>;

export interface GuardedWrite {
  readonly index: bigint;
  /** The revision that the key must have; 0 for a creation. */
  readonly expectedRevision: number;
  readonly isDelete: boolean;
}

interface Attempt extends GuardedWrite {
  /** If it succeeded, its revision is at least this. */
  readonly lowestRevision: number;
  /** Set while its success is only assumed. */
  readonly undo?: () => void;
  readonly previous?: Attempt | undefined;
}

export class GuardedWrites {
  readonly #database: DatabaseEnd | undefined;
  readonly #attempts = new Map<string, Attempt>();
  /** The highest revision that any request has compared. */
  #seenRevision = 0;
  /** Revisions from this one on were written within the log. */
  #loggedRevision = Number.POSITIVE_INFINITY;

  constructor(database?: DatabaseEnd) {
    this.#database = database;
  }

  /** Call it after any other change of the key, or without a key after a gap. */
  forget(key?: string): void {
    if (key === undefined) {
      this.#attempts.clear();
      this.#loggedRevision = Number.POSITIVE_INFINITY;
    } else this.#attempts.delete(key);
  }

  /** Undoes the earlier writes that this one refutes. `certain` also confirms the previous write. */
  judge(key: string, write: GuardedWrite, createUndo: () => () => void): 'rejected' | 'assumed' | 'certain' {
    const { index, expectedRevision } = write;
    const end = this.#database && index <= this.#database.index ? this.#database : undefined;
    if (end !== undefined && expectedRevision > end.lastRevision) return 'rejected';
    this.#seenRevision = Math.max(this.#seenRevision, expectedRevision);
    let previous = this.#attempts.get(key);
    const refuted: Attempt[] = [];
    for (; previous !== undefined && !canFollow(write, previous); previous = previous.previous) {
      if (previous.undo === undefined || expectedRevision <= previous.expectedRevision) return 'rejected';
      refuted.push(previous);
    }
    for (const { undo } of refuted) undo?.();
    // Each entry adds at most one revision.
    const lowestRevision = Math.max(this.#seenRevision + 1, end ? end.lastRevision - Number(end.index - index) : 0);
    // A key's first request may be stale, so the second may compare a revision from before the log. But a rejection
    // returns the current revision, so the third compares one from within it.
    if (previous?.previous !== undefined && !previous.isDelete)
      this.#loggedRevision = Math.min(this.#loggedRevision, expectedRevision);
    const isCertain =
      previous !== undefined && (previous.undo === undefined || expectedRevision >= this.#loggedRevision);
    this.#attempts.set(key, { ...write, lowestRevision, ...(!isCertain && { undo: createUndo(), previous }) });
    return isCertain ? 'certain' : 'assumed';
  }
}

/** Whether both requests can have succeeded. */
function canFollow({ expectedRevision }: GuardedWrite, previous: Attempt): boolean {
  return previous.isDelete ? expectedRevision === 0 : expectedRevision >= previous.lowestRevision;
}
