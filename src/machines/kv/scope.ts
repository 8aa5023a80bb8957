// Decides what a caller with a scoped credential may do in the store (docs/internals/decisions/0035-scopes.md).

import { RaftError } from '../../lib/errors.ts';
import { RESERVED_PREFIX } from '../../lib/reserved-prefix.ts';
import { describeScope, type Scope } from '../../net/tls/roles.ts';
import { LAST_RUN_PREFIX } from '../../raft/model/lock.ts';
import { explainProblem } from './invalid-field.ts';
import { parseKvCommand } from './kv-command.ts';
import { correctKvCommand, parseKvQuery } from './kv-input.ts';
import { normalizeCommand } from './normalize-command.ts';
import { type Access, listAccesses, type ParsedRequest } from './operations.ts';
import { encodeKvRequest } from './protocol.ts';

/** A condition's key can be as long as its command. */
const SHOWN_NAME_LENGTH_MAX = 200;

export interface ScopedCaller {
  readonly name: string;
  readonly scope: Scope;
}

/** Returns the command to submit. Errors: `not-permitted`, `bad-request`. */
export function confineCommand(caller: ScopedCaller, rawCommand: Uint8Array, isLine: boolean): Uint8Array {
  const command = correctKvCommand(rawCommand, isLine);
  const parsed = parseKvCommand(command);
  if (!parsed.ok) {
    const { message } = explainProblem(parsed.problem, 'command', command);
    throw new RaftError('bad-request', `The command was not applied: ${message}.`);
  }
  // Each node on the way corrects the command again, which must not change what was checked. JSON is never corrected.
  const isFinal = normalizeCommand(command, /* isLine */ true) === command;
  return confine(caller, parsed.command, isFinal ? command : encodeKvRequest(parsed.command));
}

/** Returns the query to run. Errors: `not-permitted`, `machine-error`. */
export function confineQuery(caller: ScopedCaller, query: Uint8Array): Uint8Array {
  return confine(caller, parseKvQuery(query), query);
}

function confine(caller: ScopedCaller, request: ParsedRequest, bytes: Uint8Array): Uint8Array {
  const accesses = listAccesses(request);
  // An empty transaction touches nothing, but still enters the log.
  if (accesses.length === 0) requireAccess(caller, { mode: 'read', type: 'leases' });
  for (const access of accesses) requireAccess(caller, access);
  if (!('scopedCaller' in request) && accesses.every(({ type }) => type !== 'leases')) return bytes;
  const markedRequest = { ...request, scopedCaller: caller.name };
  return encodeKvRequest(markedRequest);
}

/** Throws `not-permitted` if `access` is outside the scope. The caller's role is checked elsewhere. */
export function requireAccess({ name, scope }: ScopedCaller, access: Access): void {
  if (isAllowed(scope, access)) return;
  const object =
    access.type === 'leases'
      ? 'use leases'
      : `${access.mode} the ${access.type} ${JSON.stringify(access.name.slice(0, SHOWN_NAME_LENGTH_MAX))}`;
  const reason = coversReservedNames(access) ? `, which covers the reserved ${RESERVED_PREFIX}` : '';
  throw new RaftError(
    'not-permitted',
    `${name} is limited to ${describeScope(scope)}, and may not ${object}${reason}.`,
  );
}

function isAllowed({ prefixes, readPrefixes }: Scope, access: Access): boolean {
  const allowed = access.mode === 'write' ? prefixes : [...prefixes, ...readPrefixes];
  if (access.type === 'leases') return allowed.length > 0;
  // The record of a lock's last run goes with the right to that lock.
  const isLastRun = access.type === 'key' && access.name.startsWith(LAST_RUN_PREFIX);
  const name = isLastRun ? access.name.slice(LAST_RUN_PREFIX.length) : access.name;
  const isReserved = name.startsWith(RESERVED_PREFIX) || coversReservedNames(access);
  return !isReserved && allowed.some((prefix) => name.startsWith(prefix));
}

function coversReservedNames(access: Access): boolean {
  return access.type === 'prefix' && RESERVED_PREFIX.startsWith(access.name);
}
