// Quorum arithmetic and membership tests for simple and joint configurations (§6).

import type { LogIndex, NodeId } from '../model/brands.ts';
import { type Configuration, getQuorumSize, type Member } from '../model/configuration.ts';

/** A configuration and its index in the log; 0 for the initial configuration. */
export interface LoggedConfiguration {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/** Whether the counted nodes are a majority of the voters and, in a joint configuration, of C_old too (§6). */
export function isQuorum({ voters, oldVoters }: Configuration, isCounted: (id: NodeId) => boolean): boolean {
  return isMajority(voters, isCounted) && (oldVoters === null || isMajority(oldVoters, isCounted));
}

/**
 * Returns the highest value that a quorum has reached; 0 if there are no voters. For matchIndex, this is the highest
 * index that may be committed (§5.3). For the ids of acknowledged requests, it is the latest request of the leader
 * that a quorum has answered, which confirms the leadership as of that request (dissertation 6.4).
 */
export function computeQuorumValue({ voters, oldVoters }: Configuration, getValue: (id: NodeId) => number): number {
  const majorityValue = computeMajorityValue(voters, getValue);
  return oldVoters === null ? majorityValue : Math.min(majorityValue, computeMajorityValue(oldVoters, getValue));
}

/** Whether a node is a voter. In a joint configuration, C_old's voters are included. */
export function isVoter({ voters, oldVoters }: Configuration, id: NodeId): boolean {
  return containsId(voters, id) || (oldVoters !== null && containsId(oldVoters, id));
}

/** Returns the ids of all voters, C_new's first. */
export function getVoterIds({ voters, oldVoters }: Configuration): ReadonlySet<NodeId> {
  return new Set([...voters, ...(oldVoters ?? [])].map(({ id }) => id));
}

export function containsId(members: readonly Member[], id: NodeId): boolean {
  return members.some((member) => member.id === id);
}

/** Whether two lists have the same ids, addresses and incarnations (data directory ids), in the same order. */
export function areSameMembers(a: readonly Member[], b: readonly Member[]): boolean {
  return a.length === b.length && a.every((member, position) => isSameMember(member, b[position]));
}

export function haveSameIds(a: readonly Member[], b: readonly Member[]): boolean {
  return a.length === b.length && a.every(({ id }) => containsId(b, id));
}

function isSameMember(a: Member, b: Member | undefined): boolean {
  return b !== undefined && a.id === b.id && a.url === b.url && a.incarnation === b.incarnation;
}

function isMajority(voters: readonly Member[], isCounted: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const { id } of voters) if (isCounted(id)) count++;
  return count >= getQuorumSize(voters.length);
}

function computeMajorityValue(voters: readonly Member[], getValue: (id: NodeId) => number): number {
  const values = voters.map(({ id }) => getValue(id)).sort((a, b) => b - a);
  return values[getQuorumSize(voters.length) - 1] ?? 0;
}
