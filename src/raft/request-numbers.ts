// Validates the ids and numbers in requests. Plain JavaScript may pass them as numbers or as text. Errors: `usage`.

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
  throw createUsageError(`"${given}" is not a valid id. Use an integer from 1 to 18446744073709551615, as text.`);
}

export function readPeers(peers: readonly PeerAddress[]): readonly PeerAddress[] {
  return peers.map((peer) => ({ ...peer, id: readNodeId(peer.id) }));
}

export function readMembershipRequest(request: MembershipRequest): MembershipRequest {
  const index = readInteger('expectIndex', request.expectIndex);
  const expectIndex = index === undefined ? null : logIndex(index);
  return { ...request, voters: readPeers(request.voters), learners: readPeers(request.learners), expectIndex };
}

export function readReservationRequest(request: ReservationRequest): ReservationRequest {
  return { ...request, id: readNodeId(request.id), ttlMs: readInteger('ttlMs', request.ttlMs) ?? request.ttlMs };
}
