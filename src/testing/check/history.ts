/** A client's request on one key. Every written value is unique. Null means that the key does not exist. */
export type Action =
  | { readonly type: 'get' }
  | { readonly type: 'put'; readonly value: string }
  | { readonly type: 'delete' }
  /** Compare-and-swap: writes `value` if the current value is `expect`. */
  | { readonly type: 'cas'; readonly expect: string | null; readonly value: string };

export type Outcome =
  /** A `get` returned this value. */
  | { readonly type: 'read'; readonly value: string | null }
  /** The write was applied. For a `cas`, the current value matched. */
  | { readonly type: 'done' }
  /** A `cas` found a different value and wrote nothing. */
  | { readonly type: 'refused' }
  /** No response arrived. The write may have been applied, or may still be applied later. */
  | { readonly type: 'unknown' };

/** One client request. Requests that failed without any effect, and unanswered reads, are not recorded. */
export interface Operation {
  readonly client: number;
  readonly key: string;
  readonly action: Action;
  readonly outcome: Outcome;
  /** The logical time of the call: its position in the sequence of all calls and responses. */
  readonly calledAt: number;
  /** The logical time of the response; infinity if there was none. */
  readonly answeredAt: number;
}

/** Records the operations of concurrent clients, for the linearizability check. */
export class History {
  readonly operations: Operation[] = [];
  #logicalTime = 0;

  /** Returns a function to call with the outcome, or with undefined if the operation definitely had no effect. */
  recordCall(client: number, key: string, action: Action): (outcome: Outcome | undefined) => void {
    const calledAt = this.#logicalTime++;
    return (outcome) => {
      if (outcome === undefined || (outcome.type === 'unknown' && action.type === 'get')) return;
      const answeredAt = outcome.type === 'unknown' ? Number.POSITIVE_INFINITY : this.#logicalTime++;
      this.operations.push({ client, key, action, outcome, calledAt, answeredAt });
    };
  }
}
