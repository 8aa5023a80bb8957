// A delete request names a range, not its keys. Without the state before it, the log shows only that it was sent.

import { type BinaryKey, toBinaryKey } from '../../../inspect/model/binary-key.ts';
import type { ForeignChange } from '../../../inspect/model/foreign-replay.ts';
import { encodeUtf8 } from '../../../lib/bytes.ts';
import { findRoot } from '../../kubernetes/key-roots.ts';
import {
  decodeEtcdRequest,
  EMPTY_KEY,
  isKeyInRange,
  type KeyRange,
  OPEN_END,
  type Operation,
} from '../format/request.ts';
import { decodeKeyText } from '../store/effects.ts';
import {
  formatObjectName,
  hasKubectlName,
  isTransientKey,
  mayHoldKind,
  PARTIAL_DIRECTORY_PATTERN,
  parseObjectKey,
} from './object-key.ts';

export interface RequestedRange extends KeyRange {
  /** Whether the delete depended on a condition of its transaction. */
  readonly isConditional: boolean;
}

export interface DeletedRange extends RequestedRange {
  readonly position: number;
}

export interface KeySelection {
  /** Objects such as `deployment/api`, or keys. */
  readonly names: readonly string[];
  readonly namespace?: string | undefined;
  readonly prefix?: string | undefined;
}

/** Lists the deletes of a request whose effect the replay does not know in full. */
export function decodeUnknownRanges(command: Uint8Array, changes: readonly ForeignChange[]): readonly RequestedRange[] {
  const unknown = changes.filter((each) => each.isInDeletedRange ?? each.isOutcomeUnknown);
  const operation = unknown.length === 0 ? undefined : decodeEtcdRequest(command)?.operation;
  if (operation === undefined || operation.type === 'other') return [];
  return listDeletes(operation, false).filter(({ key, end }) =>
    unknown.some((each) => each.key === decodeKeyText(key) && !each.isInDeletedRange === (end === EMPTY_KEY)),
  );
}

function listDeletes(operation: Operation, isConditional: boolean): readonly RequestedRange[] {
  if (operation.type === 'transaction') {
    const { compare, success, failure } = operation;
    return [...success, ...failure].flatMap((each) => listDeletes(each, isConditional || compare.length > 0));
  }
  if (operation.type !== 'delete' || !isKeyInRange(operation.key, operation)) return [];
  return [{ key: operation.key, end: operation.end, isConditional }];
}

export function containsRange(outer: KeyRange, { key, end }: KeyRange): boolean {
  return isKeyInRange(key, outer) && (outer.end === OPEN_END || (end !== OPEN_END && end <= outer.end));
}

export function isPrefixRange({ key, end }: KeyRange): boolean {
  return end === key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
}

export function findCommonPrefix(a: string, b: string): string {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return a.slice(0, length);
}

/** Returns what all keys of the range begin with. */
export function findRangePrefix(range: KeyRange): string {
  const { key, end } = range;
  return decodeKeyText(end === EMPTY_KEY || isPrefixRange(range) ? key : (findCommonPrefix(key, end) as BinaryKey));
}

export function containsKey(range: KeyRange, key: string): boolean {
  return isKeyInRange(toBinaryKey(encodeUtf8(key)), range);
}

/** Whether the range can hold a key that the request selects, at whatever time. */
export function mayOverlap(range: KeyRange, request: KeySelection, roots: readonly string[]): boolean {
  const hasKey = (key: string) => containsKey(range, key);
  const hasPrefix = (prefix: string) => hasKey(prefix) || decodeKeyText(range.key).startsWith(prefix);
  const common = findRangePrefix(range);
  const root = findRoot(common, roots);
  const path = root === undefined ? '' : common.slice(root.length + 1);
  const object = PARTIAL_DIRECTORY_PATTERN.test(path) ? undefined : parseObjectKey(common, roots);
  const directory = object && common.slice(0, common.length - formatObjectName(object).length);
  const mayHoldObjects = (namespace: string | undefined) => {
    if (directory === undefined) return roots.some((each) => hasPrefix(`${each}/`));
    return namespace === undefined || hasPrefix(`${directory}${namespace}/`) || hasKey(directory + namespace);
  };
  const mayHoldNamed = (text: string) => {
    const [kind = '', ...parts] = text.split('/');
    const [name, namespace = request.namespace] = parts.reverse();
    if (/^(?:ns|namespaces?)$/i.test(kind)) return mayHoldObjects(name);
    // --namespace does not apply to a named cluster-wide object.
    if (kind === '' || !(mayHoldObjects(namespace) || (directory && hasKey(directory + name)))) return false;
    // The name of a CRD is the kind of its objects, which it also selects.
    const definedKind = /^(?:crd|customresourcedefinition)/i.test(kind) ? name : undefined;
    if (object === undefined) return mayHoldKind(path, kind) || mayHoldKind(path, definedKind ?? kind);
    if (definedKind === `${object.resource}.${object.group}`) return true;
    return hasKubectlName(object, kind) && (!object.namespace || (name ?? object.name).startsWith(object.name));
  };
  const { names, namespace, prefix = '' } = request;
  if ((prefix === '' && isTransientKey(common, roots)) || !hasPrefix(prefix)) return false;
  if (names.length > 0) return names.some((name) => hasKey(name) || mayHoldNamed(name));
  return namespace === undefined || mayHoldObjects(namespace);
}
