import { encodeUtf8 } from '../../lib/bytes.ts';
import {
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  LOCK_NAME_BYTES_MAX,
  LOCK_POLL_MS_MAX,
  LOCK_SLOTS_MAX,
} from '../../lib/limits.ts';
import {
  type CommandFields,
  hasOnlyFields,
  isIntegerInRange,
  type ParseResult,
  rejectCommand,
} from './command-fields.ts';
import type { LeaseCommand, LeaseQuery, LockCommand } from './protocol.ts';

const TTL_RANGE_TEXT = `"ttlMs" from ${LEASE_TTL_MS_MIN} to ${LEASE_TTL_MS_MAX}`;

function isValidTtl(value: unknown): value is number {
  return isIntegerInRange(value, LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);
}

/** Returns undefined if `op` is not a lease operation. */
export function parseLeaseCommand(fields: CommandFields): ParseResult<LeaseCommand> | undefined {
  const { op, ttlMs, lease, lock } = fields;
  switch (op) {
    case 'grant':
      return hasOnlyFields(fields, ['op', 'ttlMs']) && isValidTtl(ttlMs)
        ? { ok: true, command: { op, ttlMs } }
        : rejectCommand(`grant takes ${TTL_RANGE_TEXT}, and nothing else`);
    case 'lock':
      return parseLockCommand(fields);
    case 'release':
    case 'expire':
      return hasOnlyFields(fields, ['op', 'lease', 'lock']) &&
        isIntegerInRange(lease) &&
        (lock === undefined || isValidLockName(lock))
        ? { ok: true, command: { op, lease, lock } }
        : rejectCommand(`${op} takes the id of a "lease", and optionally the name of its "lock"`);
    default:
      return undefined;
  }
}

/** Returns undefined if `op` is not a lease query. */
export function parseLeaseQuery(fields: CommandFields): ParseResult<LeaseQuery> | undefined {
  const { op, leases, lease, waitMs = 0, prefix = '', after = '' } = fields;
  switch (op) {
    case 'renew':
      return hasOnlyFields(fields, ['op', 'leases']) &&
        Array.isArray(leases) &&
        leases.every((id) => isIntegerInRange(id))
        ? { ok: true, command: { op, leases } }
        : rejectCommand('renew takes "leases", a list of ids');
    case 'lease':
      return hasOnlyFields(fields, ['op', 'lease', 'waitMs']) &&
        isIntegerInRange(lease) &&
        isIntegerInRange(waitMs, 0, LOCK_POLL_MS_MAX)
        ? { ok: true, command: { op, lease, waitMs } }
        : rejectCommand(`lease takes the id of a "lease", and optionally "waitMs" up to ${LOCK_POLL_MS_MAX}`);
    case 'locks':
      return hasOnlyFields(fields, ['op', 'prefix', 'after']) && typeof prefix === 'string' && typeof after === 'string'
        ? { ok: true, command: { op, prefix, after } }
        : rejectCommand('locks takes an optional text "prefix" and text "after"');
    default:
      return undefined;
  }
}

function parseLockCommand(fields: CommandFields): ParseResult<LockCommand> {
  const { lock, owner, ttlMs, slots = 1, wait = false } = fields;
  if (!hasOnlyFields(fields, ['op', 'lock', 'owner', 'ttlMs', 'slots', 'wait']) || typeof wait !== 'boolean')
    return rejectCommand('lock takes "lock", "owner" and "ttlMs", and optionally "slots" and "wait" (true or false)');
  if (!isValidLockName(lock) || !isValidLockName(owner))
    return rejectCommand(`the names of a "lock" and of its "owner" must have 1 to ${LOCK_NAME_BYTES_MAX} bytes`);
  if (!isValidTtl(ttlMs)) return rejectCommand(`lock takes ${TTL_RANGE_TEXT}`);
  if (!isIntegerInRange(slots, 1, LOCK_SLOTS_MAX)) return rejectCommand(`a lock has 1 to ${LOCK_SLOTS_MAX} "slots"`);
  return { ok: true, command: { op: 'lock', lock, owner, ttlMs, slots, wait } };
}

/** Whether a value can be the name of a lock, or of a lock's owner. */
function isValidLockName(value: unknown): value is string {
  return typeof value === 'string' && value !== '' && encodeUtf8(value).length <= LOCK_NAME_BYTES_MAX;
}
