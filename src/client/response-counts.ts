import type { RaftError } from '../lib/errors.ts';
import { pluralize } from '../lib/text/pluralize.ts';
import { findNewestConfigStatus } from './protocol/leadership.ts';
import type { NodeStatus } from './protocol/schema.ts';

/** How many addresses were sent a status request (`asked`), and how many responded (`answered`). */
export interface ResponseCounts {
  readonly answered: number;
  readonly asked: number;
  /** How many voters there are, and how many answered. Undefined if no node has listed them. */
  readonly voters?: { readonly answered: number; readonly asked: number } | undefined;
  /** Why a server rejected this client, if one did. Such a server is not counted in `answered`. */
  readonly rejection?: RaftError;
}

export function countVoters(statuses: readonly NodeStatus[]): ResponseCounts['voters'] {
  const voters = findNewestConfigStatus(statuses)?.members.filter(({ part }) => part !== 'learner');
  const answeringIds = new Set(statuses.map(({ id }) => id));
  return voters && { answered: voters.filter(({ id }) => answeringIds.has(id)).length, asked: voters.length };
}

export function formatResponseCounts({ answered, asked, voters }: ResponseCounts): string {
  if (voters !== undefined) return `${voters.answered} of ${pluralize(voters.asked, 'voter')} answered`;
  return `${answered} of ${pluralize(asked, 'address', 'addresses')} answered`;
}
