// Validates requests. Plain JavaScript may omit fields, and pass ids and numbers in either type. Errors: `usage`.

import { createUsageError } from '../lib/errors.ts';
import { readInteger } from '../lib/number-option.ts';
import { logIndex, type NodeId, parseNodeId } from './model/brands.ts';
import type { PeerAddress } from './model/configuration.ts';
import type { MembershipRequest, ReservationRequest } from './service.ts';

export function readNodeId(given: unknown): NodeId {
  // A number above 2^53 has been rounded, so it would name another node.
  const isRounded = typeof given === 'number' && given > Number.MAX_SAFE_INTEGER;
  const id = isRounded ? undefined : parseNodeId(String(given));
  if (id !== undefined) return id;
  const problem = given === undefined ? 'The id of a node is missing' : `"${given}" is not a valid id`;
  throw createUsageError(`${problem}. Use an integer from 1 to 18446744073709551615, as text.`);
}

export function readPeers(name: string, peers: readonly PeerAddress[]): readonly PeerAddress[] {
  if (!Array.isArray(peers) || peers.some((peer) => peer?.id === undefined))
    throw createUsageError(`${name} must be an array of { id, url }.`);
  return peers.map((peer) => ({ ...peer, id: readNodeId(peer.id) }));
}

const MEMBERSHIP_FIELDS = ['voters', 'learners', 'expectIndex', 'isForced', 'isDryRun'];

export function readMembershipRequest(request: MembershipRequest): MembershipRequest {
  // `learners` has no default, because an empty list removes all learners.
  if (request?.voters === undefined || request.learners === undefined)
    throw createUsageError('changeConfiguration needs both voters and learners. Nothing was changed.', [
      'List every member that should remain. Pass learners: [] if there are none.',
    ]);
  requireKnownFields('changeConfiguration', request, MEMBERSHIP_FIELDS);
  const index = readInteger('expectIndex', request.expectIndex);
  const expectIndex = index === undefined ? null : logIndex(index);
  const [voters, learners] = [readPeers('voters', request.voters), readPeers('learners', request.learners)];
  return { ...request, voters, learners, expectIndex };
}

export function readReservationRequest(request: ReservationRequest): ReservationRequest {
  requireKnownFields('reserveStop', request, ['id', 'ttlMs', 'owner', 'isShared']);
  return { ...request, id: readNodeId(request?.id), ttlMs: readInteger('ttlMs', request.ttlMs) ?? request.ttlMs };
}

/** Ignoring a field such as `dryRun`, as HTTP calls it, would make the change. */
function requireKnownFields(call: string, request: object | undefined, fields: readonly string[]): void {
  const unknown = Object.keys(request ?? {}).find((name) => !fields.includes(name));
  if (unknown !== undefined)
    throw createUsageError(`${call} has no field ${JSON.stringify(unknown)}. Nothing was changed.`, [
      `Its fields are ${fields.join(', ')}.`,
    ]);
}
