import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { isPeerUrl } from '../../lib/peer-url.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { type LogIndex, logIndex, type NodeId, parseNodeId } from '../../raft/model/brands.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type {
  MembershipRequest,
  MembershipResult,
  TransferResult,
  UpgradeResult,
} from '../../raft/service.ts';

/** The body of `POST /raft/configuration`. */
export function membershipJson(request: MembershipRequest): unknown {
  const { voters, learners, expectIndex, isForced, isDryRun = false } = request;
  return {
    voters: voters.map(addressJson),
    learners: learners.map(addressJson),
    expect: expectIndex,
    force: isForced,
    dryRun: isDryRun,
  };
}

/** Reads the body of `POST /raft/configuration`. Throws a `RaftError` (`bad-request`). */
export function membershipIn(body: Uint8Array): MembershipRequest {
  const json = tryParseJsonBytes(body);
  return {
    voters: addressesIn(getField(json, 'voters'), 'voters'),
    learners: addressesIn(getField(json, 'learners') ?? [], 'learners'),
    expectIndex: expectIn(getField(json, 'expect') ?? null),
    isForced: flagIn(json, 'force'),
    isDryRun: flagIn(json, 'dryRun'),
  };
}

/** Reads the body of `POST /raft/setconfiguration`, which lists only voters. Throws a `RaftError` (`bad-request`). */
export function setConfigurationIn(body: Uint8Array): MembershipRequest {
  const voters = addressesIn(getField(tryParseJsonBytes(body), 'peers'), 'peers');
  if (voters.length === 0) throw badRequest('A configuration needs at least one peer.');
  return { voters, learners: [], expectIndex: null, isForced: false };
}

/**
 * Reads the body of `POST /raft/transfer`: the id of a node, or null for the most suitable voter. Throws `bad-request`.
 */
export function transferTargetIn(body: Uint8Array): NodeId | null {
  const target = getField(tryParseJsonBytes(body), 'target');
  if (target === null) return null;
  const id = typeof target === 'string' ? parseNodeId(target) : undefined;
  if (id === undefined) throw badRequest('"target" must be null, or a string with the id of a node.');
  return id;
}

/** Reads a response that is an index, such as that to `POST /raft/configuration`. Throws a `RaftError` (`unsupported`) for anything else. */
export function indexResultIn(body: Uint8Array): MembershipResult {
  const index = getField(tryParseJsonBytes(body), 'index');
  if (typeof index !== 'number' || !Number.isSafeInteger(index) || index < 0) throw strangeAnswer();
  return { index: logIndex(index) };
}

/** Reads the response to `POST /raft/transfer`. Throws a `RaftError` (`unsupported`) for anything else. */
export function transferResultIn(body: Uint8Array): TransferResult {
  const id = getField(tryParseJsonBytes(body), 'leaderId');
  const leaderId = typeof id === 'string' ? parseNodeId(id) : undefined;
  if (leaderId === undefined) throw strangeAnswer();
  return { leaderId };
}

/** Reads the response to `POST /raft/upgrade`. Throws a `RaftError` (`unsupported`) for anything else. */
export function upgradeResultIn(body: Uint8Array): UpgradeResult {
  const json = tryParseJsonBytes(body);
  const level = getField(json, 'level');
  if (typeof level !== 'number') throw strangeAnswer();
  return { level, isRaised: getField(json, 'isRaised') === true };
}

function flagIn(json: unknown, name: string): boolean {
  const flag = getField(json, name) ?? false;
  if (typeof flag !== 'boolean') throw badRequest(`"${name}" must be true or false.`);
  return flag;
}

function addressesIn(json: unknown, name: string): readonly PeerAddress[] {
  if (!Array.isArray(json)) throw badRequest(`The body is not JSON with a list of "${name}".`);
  if (json.length > MEMBERS_MAX) throw badRequest(`"${name}" has more than ${MEMBERS_MAX} members.`);
  const addresses = json.map(addressIn);
  const ids = new Set<NodeId>();
  for (const { id } of addresses) {
    if (ids.has(id)) throw badRequest(`The id ${id} is given twice.`);
    ids.add(id);
  }
  return addresses;
}

function addressIn(json: unknown): PeerAddress {
  const id = getField(json, 'id');
  const url = getField(json, 'url');
  const parsed = typeof id === 'string' ? parseNodeId(id) : undefined;
  if (parsed === undefined)
    throw badRequest('The id of a peer must be a string with an integer from 1 to 18446744073709551615.');
  if (typeof url !== 'string' || !isPeerUrl(url) || !URL.canParse(url))
    throw badRequest(
      `The url of peer ${parsed} must be the base URL of a node, such as http://127.0.0.1:7600.`,
    );
  return { id: parsed, url: url.replace(/\/+$/, '') };
}

function addressJson({ id, url }: PeerAddress): unknown {
  return { id, url: url ?? null };
}

function expectIn(json: unknown): LogIndex | null {
  if (json === null) return null;
  if (typeof json !== 'number' || !Number.isSafeInteger(json) || json < 0)
    throw badRequest('"expect" must be the index of a configuration.');
  return logIndex(json);
}

function strangeAnswer(): RaftError {
  return new RaftError('unsupported', 'The response is not from a Raft node.', {
    suggestions: ['Check the address.'],
  });
}

function badRequest(message: string): RaftError {
  return new RaftError('bad-request', message);
}
