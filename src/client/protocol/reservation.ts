// The JSON bodies of `POST /raft/reserve`. A reservation is the exclusive permission to stop one node.

import { RaftError } from '../../lib/errors.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { parseNodeId } from '../../raft/model/brands.ts';
import type { ReservationRequest, ReservationResult } from '../../raft/service.ts';

/** Parses the request. `isShared` asks to reserve the node even if it is already reserved. Errors: `bad-request`. */
export function parseReservationRequest(body: Uint8Array): ReservationRequest {
  const json = tryParseJsonBytes(body);
  const [idText, ttlMs, owner] = ['id', 'ttlMs', 'owner'].map((name) => getField(json, name));
  const id = typeof idText === 'string' ? parseNodeId(idText) : undefined;
  const isShared = getField(json, 'isShared') === true;
  const isDuration = typeof ttlMs === 'number' && Number.isSafeInteger(ttlMs) && ttlMs >= 0;
  if (id !== undefined && isDuration && typeof owner === 'string') return { id, ttlMs, owner, isShared };
  throw new RaftError('bad-request', 'Expected {"id":"2","ttlMs":600000,"owner":"a name of this request"}.');
}

/**
 * Parses the response. `index` is the reservation's log index. After a rejection, it is null, `reserved`
 * lists the nodes that are already reserved, and `unready` those that are unresponsive or behind.
 */
export function parseReservationResponse(body: Uint8Array): ReservationResult {
  const json = tryParseJsonBytes(body);
  const index = getField(json, 'index');
  const parseIds = (name: string) => [getField(json, name) ?? []].flat().map(String);
  return {
    index: typeof index === 'number' ? index : null,
    reserved: parseIds('reserved'),
    unready: parseIds('unready'),
  };
}
