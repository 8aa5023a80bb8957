// The store's JSON requests as OpenAPI schemas. They only describe and explain: the parsers decide what is valid.

import {
  KEY_BYTES_MAX,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  LOCK_NAME_BYTES_MAX,
  LOCK_POLL_MS_MAX,
  LOCK_SLOTS_MAX,
  TRANSACTION_ITEMS_MAX,
} from '../../lib/limits.ts';
import type { KvRequest } from './protocol.ts';
import { DEADLINE_MS_MAX, DEADLINE_MS_MIN } from './write-command.ts';

export type RequestSchema = { nullable?: true } & (
  | { type: 'boolean' }
  | { type: 'string'; enum?: string[]; minLength?: number; maxLength?: number }
  | { type: 'integer'; format: 'int64'; minimum: number; maximum: number }
  | { type: 'array'; items: RequestSchema; maxItems?: number }
  | { type: 'object'; oneOf: Variant[] }
);

type Fields = Record<string, RequestSchema>;
export type Variant = { type: 'object'; required: string[]; properties: Fields; additionalProperties: false };

function defineInteger(minimum: number, maximum = Number.MAX_SAFE_INTEGER): RequestSchema {
  return { type: 'integer', format: 'int64', minimum, maximum };
}

function defineVariant(required: Fields, optional: Fields = {}): Variant {
  const properties = { ...required, ...optional };
  return { type: 'object', required: Object.keys(required), properties, additionalProperties: false };
}

function defineRequest(op: KvRequest['op'], required: Fields, optional?: Fields): Variant {
  return defineVariant({ op: { type: 'string', enum: [op] }, ...required }, optional);
}

function defineTxnList(...oneOf: Variant[]): RequestSchema {
  return { type: 'array', items: { type: 'object', oneOf }, maxItems: TRANSACTION_ITEMS_MAX };
}

const text: RequestSchema = { type: 'string' };
const textOrNull: RequestSchema = { type: 'string', nullable: true };
const flag: RequestSchema = { type: 'boolean' };
const key: RequestSchema = { type: 'string', minLength: 1, maxLength: KEY_BYTES_MAX };
const name: RequestSchema = { type: 'string', minLength: 1, maxLength: LOCK_NAME_BYTES_MAX };
const positive = defineInteger(1);
const ttlMs = defineInteger(LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);

const amount = defineInteger(Number.MIN_SAFE_INTEGER);

const CHANGES = {
  put: defineRequest('put', { key, value: text }),
  delete: defineRequest('delete', { key }),
  increment: defineRequest('increment', { key }, { by: amount, max: amount, ttlMs }),
  deletePrefix: defineRequest('deletePrefix', { prefix: key }),
};
const lifetime = { ttlMs, expiresAtMs: defineInteger(DEADLINE_MS_MIN, DEADLINE_MS_MAX), keepTtl: flag };
const changes = defineTxnList(
  ...Object.values({ ...CHANGES, put: defineRequest('put', { key, value: text }, lifetime) }),
);
const listFields = { prefix: textOrNull, limit: { ...positive, nullable: true }, after: textOrNull } as const;
const conditions = defineTxnList(
  defineVariant({ key: text, value: text }),
  defineVariant({ key: text, index: positive }),
  defineVariant({ key: text, exists: flag }),
  defineVariant({ lock: text, token: positive }),
);
const READS = {
  get: defineRequest('get', { key }),
  list: defineRequest('list', {}, listFields),
};
const COMMANDS = {
  ...CHANGES,
  ...READS,
  cas: defineRequest('cas', { key, expect: textOrNull, value: text }),
  replace: defineRequest('replace', { key, index: { ...positive, nullable: true }, value: textOrNull }),
  txn: defineRequest('txn', { changes }, { conditions, ttlMs, lease: positive }),
  grant: defineRequest('grant', { ttlMs }),
  lock: defineRequest(
    'lock',
    { lock: name, owner: name, ttlMs },
    { slots: defineInteger(1, LOCK_SLOTS_MAX), wait: flag },
  ),
  release: defineRequest('release', { lease: positive }, { lock: name }),
};
const QUERIES = {
  ...READS,
  list: defineRequest('list', {}, { ...listFields, since: defineInteger(0) }),
  renew: defineRequest('renew', { leases: { type: 'array', items: positive } }),
  lease: defineRequest('lease', { lease: positive }, { waitMs: defineInteger(0, LOCK_POLL_MS_MAX) }),
  locks: defineRequest('locks', {}, { prefix: text, after: text }),
};

/** Only the leader sends `expire` and `expireKeys`. */
export const REQUEST_SCHEMAS: Record<Exclude<KvRequest['op'], 'expire' | 'expireKeys'>, Variant> = {
  ...COMMANDS,
  ...QUERIES,
};
export const COMMAND_SCHEMA: RequestSchema = { type: 'object', oneOf: Object.values(COMMANDS) };
export const QUERY_SCHEMA: RequestSchema = { type: 'object', oneOf: Object.values(QUERIES) };
