import { encodeUtf8 } from '../../lib/bytes.ts';
import { CALLER_NAME_BYTES_MAX } from '../../lib/limits.ts';

/** What a caller may do. Each role includes those before it. A node may do everything, because it has the whole log. */
export const ROLES = ['read', 'write', 'admin', 'peer'] as const;
export type Role = (typeof ROLES)[number];

/** The roles of people and programs. */
export const CLIENT_ROLES = ['read', 'write', 'admin'] as const;

/** Who sends a request. */
export interface Caller {
  /** Of a node, its id. */
  readonly name: string;
  readonly role: Role;
}

/** In a certificate, the organizational unit (OU) is `raft-` and the role, and the common name (CN) is the name. */
const UNIT_PREFIX = 'raft-';

/** The organizational unit for a role. */
export function unitOf(role: Role): string {
  return `${UNIT_PREFIX}${role}`;
}

/** The caller that the subject of a certificate names; undefined if it names none. */
export function callerIn(subject: Readonly<Record<string, unknown>> | undefined): Caller | undefined {
  const name = subject?.CN;
  const units = [subject?.OU].flat();
  const role = ROLES.findLast((each) => units.includes(unitOf(each)));
  if (typeof name !== 'string' || role === undefined || !isCallerName(name)) return undefined;
  return { name, role };
}

export function isCallerName(name: string): boolean {
  return name !== '' && encodeUtf8(name).length <= CALLER_NAME_BYTES_MAX;
}

/** Whether a role includes another one. */
export function includesRole(role: Role, needed: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(needed);
}
