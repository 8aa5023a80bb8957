import { encodeUtf8 } from '../../lib/bytes.ts';
import {
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  LOCK_NAME_BYTES_MAX,
  LOCK_POLL_MS_MAX,
  LOCK_SLOTS_MAX,
} from '../../lib/limits.ts';
import { bad, type Fields, hasOnly, isInteger, type Parsed } from './command-fields.ts';
import type { LeaseCommand, LeaseQuery, LockCommand } from './protocol.ts';

export const TTL_FORM = `"ttlMs" from ${LEASE_TTL_MS_MIN} to ${LEASE_TTL_MS_MAX}`;

export function isTtl(value: unknown): value is number {
  return isInteger(value, LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);
}

/** Undefined if the command has another operation. */
export function parseLeaseCommand(fields: Fields): Parsed<LeaseCommand> | undefined {
  const { op, ttlMs, lease, lock } = fields;
  switch (op) {
    case 'grant':
      return hasOnly(fields, ['op', 'ttlMs']) && isTtl(ttlMs)
        ? { ok: true, command: { op, ttlMs } }
        : bad(`grant takes ${TTL_FORM}, and nothing else`);
    case 'lock':
      return parseLock(fields);
    case 'release':
    case 'expire':
      return hasOnly(fields, ['op', 'lease', 'lock']) &&
        isInteger(lease) &&
        (lock === undefined || isName(lock))
        ? { ok: true, command: { op, lease, lock } }
        : bad(`${op} takes the id of a "lease", and optionally the name of its "lock"`);
    default:
      return undefined;
  }
}

/** Undefined if the query has another operation. */
export function parseLeaseQuery(fields: Fields): Parsed<LeaseQuery> | undefined {
  const { op, leases, lease, waitMs = 0, prefix = '', after = '' } = fields;
  switch (op) {
    case 'renew':
      return hasOnly(fields, ['op', 'leases']) && Array.isArray(leases) && leases.every((id) => isInteger(id))
        ? { ok: true, command: { op, leases } }
        : bad('renew takes "leases", a list of ids');
    case 'lease':
      return hasOnly(fields, ['op', 'lease', 'waitMs']) &&
        isInteger(lease) &&
        isInteger(waitMs, 0, LOCK_POLL_MS_MAX)
        ? { ok: true, command: { op, lease, waitMs } }
        : bad(`lease takes the id of a "lease", and optionally "waitMs" up to ${LOCK_POLL_MS_MAX}`);
    case 'locks':
      return hasOnly(fields, ['op', 'prefix', 'after']) &&
        typeof prefix === 'string' &&
        typeof after === 'string'
        ? { ok: true, command: { op, prefix, after } }
        : bad('locks takes an optional text "prefix" and text "after"');
    default:
      return undefined;
  }
}

function parseLock(fields: Fields): Parsed<LockCommand> {
  const { lock, owner, ttlMs, slots = 1, wait = false } = fields;
  if (!hasOnly(fields, ['op', 'lock', 'owner', 'ttlMs', 'slots', 'wait']) || typeof wait !== 'boolean')
    return bad('lock takes "lock", "owner" and "ttlMs", and optionally "slots" and "wait" (true or false)');
  if (!isName(lock) || !isName(owner))
    return bad(`the names of a "lock" and of its "owner" must have 1 to ${LOCK_NAME_BYTES_MAX} bytes`);
  if (!isTtl(ttlMs)) return bad(`lock takes ${TTL_FORM}`);
  if (!isInteger(slots, 1, LOCK_SLOTS_MAX)) return bad(`a lock has 1 to ${LOCK_SLOTS_MAX} "slots"`);
  return { ok: true, command: { op: 'lock', lock, owner, ttlMs, slots, wait } };
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && encodeUtf8(value).length <= LOCK_NAME_BYTES_MAX;
}
