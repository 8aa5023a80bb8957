// Kept apart from deadline.ts, whose declarations import undici's types. Users of the library do not have those types.

import type { RaftError } from '../lib/errors.ts';

/** How many nodes were sent a status request (`asked`), and how many responded (`answered`). */
export interface ResponseCounts {
  readonly answered: number;
  readonly asked: number;
  /** How many of the nodes are learners. Absent if there are none, or if that is unknown. */
  readonly learners?: number;
  /** Why a server rejected this client, if one did. Such a server is not counted in `answered`. */
  readonly rejection?: RaftError;
}
