import { encodeUtf8 } from '../../lib/bytes.ts';
import { CALLER_NAME_BYTES_MAX } from '../../lib/limits.ts';

/**
 * The access roles, in increasing order: each includes those before it. A node (`peer`) may do everything, because it
 * has the entire log anyway.
 */
export const ROLES = ['read', 'write', 'admin', 'peer'] as const;
export type Role = (typeof ROLES)[number];

/** The roles available to clients, as opposed to nodes. */
export const CLIENT_ROLES = ['read', 'write', 'admin'] as const;

/** The keys and locks to which a client is limited. A scope without prefixes allows nothing. */
export interface Scope {
  /** The caller has the rights of its role under these. */
  readonly prefixes: readonly string[];
  /** The caller may only read under these. */
  readonly readPrefixes: readonly string[];
}

/** The authenticated sender of a request. */
export interface Caller {
  /** A client's name, or a node's id. */
  readonly name: string;
  readonly role: Role;
  /** Only with the roles `read` and `write`. */
  readonly scope?: Scope | undefined;
}

/** Lists the prefixes, to follow "is limited to": `"billing/", "shared/" (read only)`. */
export function describeScope({ prefixes, readPrefixes }: Scope): string {
  const descriptions = [
    ...prefixes.map((prefix) => JSON.stringify(prefix)),
    ...readPrefixes.map((prefix) => `${JSON.stringify(prefix)} (read only)`),
  ];
  return descriptions.join(', ') || 'no keys';
}

/** A certificate's organizational unit (OU) is this prefix plus the role. Its common name (CN) is the caller. */
const ORGANIZATIONAL_UNIT_PREFIX = 'raft-';

export function toOrganizationalUnit(role: Role): string {
  return `${ORGANIZATIONAL_UNIT_PREFIX}${role}`;
}

/** Returns the caller in a certificate's subject, or undefined if the name or role is missing or invalid. */
export function parseCertificateSubject(subject: Readonly<Record<string, unknown>> | undefined): Caller | undefined {
  const name = subject?.CN;
  const organizationalUnits = [subject?.OU].flat();
  const role = ROLES.findLast((each) => organizationalUnits.includes(toOrganizationalUnit(each)));
  if (typeof name !== 'string' || role === undefined || !isValidCallerName(name)) return undefined;
  return { name, role };
}

export function isValidCallerName(name: string): boolean {
  return name !== '' && encodeUtf8(name).length <= CALLER_NAME_BYTES_MAX;
}

/** Whether `role` grants at least the permissions of `requiredRole`. */
export function includesRole(role: Role, requiredRole: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(requiredRole);
}
