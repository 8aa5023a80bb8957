import { createUsageError } from '../../lib/errors.ts';
import { findNode, type KnownNode } from '../../lib/find-node.ts';

/** Finds the member whose log is meant. One that does not answer has only its ID and address. Errors: `usage`. */
export function requireMember<T extends KnownNode>(members: readonly T[], text: string): T {
  const member = findNode(members, text);
  if (member !== undefined) return member;
  throw createUsageError(`With --server, LOG names a node, but no node "${text}" answers.`, [
    `Leave it out, or use one of these: ${members.map(({ id, name }) => name ?? id).join(', ')}.`,
  ]);
}
