// The JSON bodies of membership changes, leadership transfers, upgrades and reservations. The parsers throw
// `bad-request` for an invalid request, and `unsupported` for an invalid response.

import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { isPeerUrl } from '../../lib/node-url.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { type LogIndex, logIndex, type NodeId, parseNodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type {
  BacklogWait,
  MembershipRequest,
  MembershipResult,
  ReservationRequest,
  ReservationResult,
  TransferResult,
  UpgradeResult,
} from '../../raft/service.ts';

/** Builds the body of `POST /raft/configuration`. The current configuration must have the index `expect`, if set. */
export function toMembershipJson(request: MembershipRequest): unknown {
  const { voters, learners, expectIndex, isForced, isDryRun = false } = request;
  return {
    voters: voters.map(toAddressJson),
    learners: learners.map(toAddressJson),
    expect: expectIndex,
    force: isForced,
    dryRun: isDryRun,
  };
}

/** Parses the body of `POST /raft/configuration`. */
export function parseMembershipRequest(body: Uint8Array): MembershipRequest {
  const json = tryParseJsonBytes(body);
  return {
    voters: parseAddresses(getField(json, 'voters'), 'voters'),
    learners: parseAddresses(getField(json, 'learners') ?? [], 'learners'),
    expectIndex: parseExpectedIndex(getField(json, 'expect') ?? null),
    isForced: parseBooleanField(json, 'force'),
    isDryRun: parseBooleanField(json, 'dryRun'),
  };
}

/** Parses the body of `POST /raft/setconfiguration`, which lists only voters. */
export function parseSetConfigurationRequest(body: Uint8Array): MembershipRequest {
  const voters = parseAddresses(getField(tryParseJsonBytes(body), 'peers'), 'peers');
  if (voters.length === 0) throw createBadRequestError('A configuration needs at least one peer.');
  return { voters, learners: [], expectIndex: null, isForced: false };
}

/** Parses the body of `POST /raft/transfer`. Returns the target's id, or null if the leader is to choose a voter. */
export function parseTransferRequest(body: Uint8Array): { target: NodeId | null; backlogWait: BacklogWait } {
  const json = tryParseJsonBytes(body);
  const target = getField(json, 'target') === null ? null : findNodeId(json, 'target');
  if (target === undefined) throw createBadRequestError('"target" must be null, or a string with the id of a node.');
  const [waitMs, throughIndex] = ['waitMs', 'throughIndex'].map((key) => {
    const value = getField(json, key);
    if (value === undefined || isWholeNumber(value)) return value;
    throw createBadRequestError(`"${key}" must be a whole number.`);
  });
  return { target, backlogWait: { waitMs, throughIndex } };
}

/** Parses a response that contains a log index, such as the response to `POST /raft/configuration`. */
export function parseIndexResponse(body: Uint8Array): MembershipResult {
  const index = getField(tryParseJsonBytes(body), 'index');
  if (!isWholeNumber(index)) throw createNotRaftNodeError();
  return { index: logIndex(index) };
}

export function parseTransferResponse(body: Uint8Array): TransferResult {
  const leaderId = findNodeId(tryParseJsonBytes(body), 'leaderId');
  if (leaderId === undefined) throw createNotRaftNodeError();
  return { leaderId };
}

/** Parses the response to `POST /raft/upgrade`: the cluster's feature level, and whether the request raised it. */
export function parseUpgradeResponse(body: Uint8Array): UpgradeResult {
  const json = tryParseJsonBytes(body);
  const level = getField(json, 'level');
  if (typeof level !== 'number') throw createNotRaftNodeError();
  const [isRaised, machineVersion] = [getField(json, 'isRaised') === true, getField(json, 'machineVersion')];
  return { level, isRaised, ...(typeof machineVersion === 'number' && { machineVersion }) };
}

/**
 * Parses the body of `POST /raft/reserve`. A reservation is the exclusive permission to stop one node. `isShared` asks
 * to reserve the node even if it is already reserved.
 */
export function parseReservationRequest(body: Uint8Array): ReservationRequest {
  const json = tryParseJsonBytes(body);
  const id = findNodeId(json, 'id');
  const [ttlMs, owner] = [getField(json, 'ttlMs'), getField(json, 'owner')];
  const isShared = getField(json, 'isShared') === true;
  if (id !== undefined && isWholeNumber(ttlMs) && typeof owner === 'string') return { id, ttlMs, owner, isShared };
  throw createBadRequestError('Expected {"id":"2","ttlMs":600000,"owner":"a name for this request"}.');
}

/**
 * Parses the response to `POST /raft/reserve`. `index` is the reservation's log index. After a rejection, it is null,
 * `reserved` lists the nodes that are already reserved, and `unready` those that are unresponsive or behind.
 */
export function parseReservationResponse(body: Uint8Array): ReservationResult {
  const json = tryParseJsonBytes(body);
  const index = getField(json, 'index');
  if (index !== null && !isWholeNumber(index)) throw createNotRaftNodeError();
  const parseIds = (name: string) => [getField(json, name) ?? []].flat().map(String);
  return {
    index,
    reserved: parseIds('reserved'),
    unready: parseIds('unready'),
  };
}

function findNodeId(json: unknown, fieldName: string): NodeId | undefined {
  const text = getField(json, fieldName);
  return typeof text === 'string' ? parseNodeId(text) : undefined;
}

function isWholeNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0;
}

function parseBooleanField(json: unknown, fieldName: string): boolean {
  const value = getField(json, fieldName) ?? false;
  if (typeof value !== 'boolean') throw createBadRequestError(`"${fieldName}" must be true or false.`);
  return value;
}

function parseAddresses(json: unknown, fieldName: string): readonly PeerAddress[] {
  if (!Array.isArray(json)) throw createBadRequestError(`The body is not JSON with a list of "${fieldName}".`);
  if (json.length > MEMBERS_MAX) throw createBadRequestError(`"${fieldName}" has more than ${MEMBERS_MAX} members.`);
  const addresses = json.map(parseAddress);
  const ids = new Set<NodeId>();
  for (const { id } of addresses) {
    if (ids.has(id)) throw createBadRequestError(`The id ${id} is listed twice.`);
    ids.add(id);
  }
  return addresses;
}

function parseAddress(json: unknown): PeerAddress {
  const id = findNodeId(json, 'id');
  const url = getField(json, 'url');
  if (id === undefined)
    throw createBadRequestError('The id of a peer must be a string with an integer from 1 to 18446744073709551615.');
  if (typeof url !== 'string' || !isPeerUrl(url) || !URL.canParse(url))
    throw createBadRequestError(`The url of peer ${id} must be the base URL of a node, such as http://127.0.0.1:7600.`);
  return { id, url: url.replace(/\/+$/, '') };
}

function toAddressJson({ id, url }: PeerAddress): unknown {
  return { id, url: url ?? null };
}

function parseExpectedIndex(json: unknown): LogIndex | null {
  if (json === null) return null;
  if (!isWholeNumber(json)) throw createBadRequestError('"expect" must be the index of a configuration.');
  return logIndex(json);
}

function createNotRaftNodeError(): RaftError {
  return new RaftError('outcome-unknown', 'The response is not from a Raft node. The request may still take effect.', {
    suggestions: ['Check the address.'],
  });
}

function createBadRequestError(message: string): RaftError {
  return new RaftError('bad-request', message);
}
