import { encodeUtf8 } from '../../lib/bytes.ts';
import { isValidCallerName } from '../../lib/caller-name.ts';
import { RESERVED_PREFIX } from '../../lib/reserved-prefix.ts';

/**
 * The access roles, in increasing order: each includes those before it. A node (`peer`) may do everything, because it
 * has the entire log anyway.
 */
export const ROLES = ['metrics', 'read', 'write', 'admin', 'peer'] as const;
export type Role = (typeof ROLES)[number];

/** The roles available to clients, as opposed to nodes. */
export const CLIENT_ROLES = ['metrics', 'read', 'write', 'admin'] as const;

/** The keys and locks to which a client is limited. A scope without prefixes allows nothing. */
export interface Scope {
  /** The caller has the rights of its role under these. */
  readonly prefixes: readonly string[];
  /** The caller may also read under these. They take no right away. */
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

/** Whether both have the same name, role and prefixes, in any order. */
export function isSameCaller(first: Caller | undefined, second: Caller | undefined): boolean {
  const normalize = ({ name, role, scope }: Partial<Caller> = {}) =>
    JSON.stringify([name, role, scope?.prefixes.toSorted(), scope?.readPrefixes.toSorted()]);
  return first === second || normalize(first) === normalize(second);
}

/** Lists the prefixes, to follow "is limited to": `"billing/", "shared/" (read only)`. */
export function describeScope(scope: Scope): string {
  const descriptions = listPrefixes(scope).map(
    (prefix) => `${JSON.stringify(prefix)}${findCoveringPrefix(scope, prefix) === undefined ? ' (read only)' : ''}`,
  );
  return descriptions.join(', ') || 'no keys';
}

/** Returns a sentence for each prefix that probably does not mean what its author intended. */
export function listScopeWarnings({ scope }: Caller): readonly string[] {
  return (scope ? listPrefixes(scope) : [])
    .filter((prefix) => /[*,]/.test(prefix))
    .map(
      (prefix) => `${JSON.stringify(prefix)} matches literally: * is not a wildcard, and a comma is not a separator.`,
    );
}

/** Rights add up, so such a read prefix would stay writable. Credentials that have one remain valid. */
export function findOverlapProblem(role: Role, scope: Scope): string | undefined {
  const inner = scope.readPrefixes.find((prefix) => findCoveringPrefix(scope, prefix) !== undefined);
  if (role !== 'write' || inner === undefined) return undefined;
  return `${JSON.stringify(inner)} cannot be read-only, because it is inside ${JSON.stringify(findCoveringPrefix(scope, inner))}. Give --prefix only for the keys that the client may write.`;
}

/** Returns a prefix that ends within a word, as `tenant-1` does, which also covers `tenant-12/`. */
export function findPartialPrefix({ scope }: Caller): string | undefined {
  return scope && listPrefixes(scope).find((prefix) => /[\p{L}\p{M}\p{N}]$/u.test(prefix));
}

function listPrefixes({ prefixes, readPrefixes }: Scope): readonly string[] {
  return [...new Set([...prefixes, ...readPrefixes])];
}

function findCoveringPrefix({ prefixes }: Scope, inner: string): string | undefined {
  return prefixes.find((prefix) => inner.startsWith(prefix));
}

/** With these limits, a token stays near 3 KiB. Proxies accept such a header, and so does the HTTP fast path. */
const SCOPE_PREFIXES_MAX = 32;
const SCOPE_BYTES_MAX = 2_048;

/** Returns a sentence that explains why a credential cannot have this scope, or undefined if it can. */
export function findScopeProblem(role: Role, { prefixes, readPrefixes }: Scope): string | undefined {
  const all = [...prefixes, ...readPrefixes];
  if (role !== 'read' && role !== 'write')
    return 'Only clients with the role read or write can be limited to prefixes.';
  if (all.includes('')) return 'A prefix cannot be empty.';
  if (all.some((prefix) => prefix.startsWith(RESERVED_PREFIX)))
    return `Prefixes under ${RESERVED_PREFIX} are reserved for the cluster.`;
  if (all.some((prefix) => /\p{Surrogate}/u.test(prefix))) return 'A prefix must be valid Unicode.';
  if (all.length > SCOPE_PREFIXES_MAX)
    return `A credential can have up to ${SCOPE_PREFIXES_MAX} prefixes, not ${all.length}.`;
  // Escapes count, because a token holds the prefixes as JSON.
  const bytes = encodeUtf8(JSON.stringify(all.join('')).slice(1, -1)).length;
  return bytes > SCOPE_BYTES_MAX ? `The prefixes can total up to ${SCOPE_BYTES_MAX} bytes, not ${bytes}.` : undefined;
}

/** A scoped credential has its own role names, so that releases which would ignore the prefixes reject it. */
export function formatRole({ role, scope }: Omit<Caller, 'name'>): string {
  return scope === undefined ? role : `scoped-${role}`;
}

/** Returns undefined unless `roleName` is the name of a scoped role, and the scope is valid. */
export function parseScopedCaller(
  name: string,
  roleName: unknown,
  prefixes: unknown = [],
  readPrefixes: unknown = [],
): Caller | undefined {
  if (!isStringList(prefixes) || !isStringList(readPrefixes)) return undefined;
  const scope = { prefixes, readPrefixes };
  const role = ROLES.find((each) => formatRole({ role: each, scope }) === roleName);
  return role !== undefined && findScopeProblem(role, scope) === undefined ? { name, role, scope } : undefined;
}

function isStringList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string');
}

/** A certificate's common name (CN) is the caller. Its role and each prefix are organizational units (OU). */
const UNIT_LABELS = { role: 'raft-', prefix: 'raft-prefix:', readPrefix: 'raft-read-prefix:' };

type Subject = Readonly<Record<string, unknown>> | undefined;

export function toOrganizationalUnits(caller: Caller): readonly string[] {
  const { prefixes = [], readPrefixes = [] } = caller.scope ?? {};
  return [
    UNIT_LABELS.role + formatRole(caller),
    ...prefixes.map((prefix) => UNIT_LABELS.prefix + encodePrefix(prefix)),
    ...readPrefixes.map((prefix) => UNIT_LABELS.readPrefix + encodePrefix(prefix)),
  ];
}

/** Keeps the letters of all scripts, because X.509 allows an OU only 64 characters. */
function encodePrefix(prefix: string): string {
  return prefix.replace(/[^\p{L}\p{M}\p{N}]+/gu, encodeURI);
}

/** Returns the caller in a certificate's subject, or undefined if the name, role or scope is missing or invalid. */
export function parseCertificateSubject(subject: Subject): Caller | undefined {
  const name = subject?.CN;
  if (typeof name !== 'string' || !isValidCallerName(name)) return undefined;
  const units = listUnits(subject);
  if (hasScope(subject)) return parseScopedUnits(name, units);
  const role = ROLES.findLast((each) => units.includes(UNIT_LABELS.role + each));
  return role && { name, role };
}

/** Also true for a malformed scope, which must not leave a certificate with access to all keys. */
export function hasScope(subject: Subject): boolean {
  return listUnits(subject).some((unit) => /^raft-(scoped|prefix|read-prefix)/.test(unit));
}

/** Omits the units that a company's CA adds for its own purposes. */
function listUnits(subject: Subject): readonly string[] {
  return [subject?.OU]
    .flat()
    .map(String)
    .filter((unit) => unit.startsWith(UNIT_LABELS.role));
}

function parseScopedUnits(name: string, units: readonly string[]): Caller | undefined {
  const { role, prefix, readPrefix } = UNIT_LABELS;
  const [roleUnit, ...others] = units.filter((unit) => !unit.startsWith(prefix) && !unit.startsWith(readPrefix));
  if (others.length > 0) return undefined;
  const decode = (label: string) =>
    units.filter((unit) => unit.startsWith(label)).map((unit) => decodeURIComponent(unit.slice(label.length)));
  try {
    return parseScopedCaller(name, roleUnit?.slice(role.length), decode(prefix), decode(readPrefix));
  } catch {
    // A prefix has invalid percent-encoding.
    return undefined;
  }
}

/** Whether `role` grants at least the permissions of `requiredRole`. */
export function includesRole(role: Role, requiredRole: Role): boolean {
  return ROLES.indexOf(role) >= ROLES.indexOf(requiredRole);
}
