// What the inspector shows and copies to recover data from etcd: objects as YAML, and the command that undoes a delete.

import { UNDECODABLE_MARK } from '../../inspect/model/key-state.ts';
import type { KeyDeletion, KeyView } from '../../inspect/model/log-format.ts';
import { type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { isUndecodable } from '../kubernetes/decodability.ts';
import { formatKubernetesValue } from '../kubernetes/describe-object.ts';
import { findResourcePrefix, RootFinder, USUAL_ROOTS } from '../kubernetes/key-roots.ts';
import { formatYamlDocument, quoteYamlString, toKubectlObject } from '../kubernetes/to-yaml.ts';
import { isLeaseTraffic } from './format/lease-traffic.ts';
import { isContainer, isTransientKey, parseObjectKey } from './undelete/object-key.ts';
import { formatResource } from './undelete/stored-object.ts';

export function createKeyView(): KeyView {
  const finder = new RootFinder();
  return {
    formatValue: formatObject,
    isLeaseTraffic,
    observe(key, value) {
      finder.observe(key, value);
      return findResourcePrefix(key, finder.roots) !== undefined;
    },
    suggestUndelete: (deletion, logArguments) => formatUndeleteCommand(deletion, finder.roots, logArguments),
  };
}

/** Formats a value as `kubectl get -o yaml` does, or an unknown kind field by field. Undefined if it is no object. */
export function formatObject(value: Uint8Array, key?: string): string | undefined {
  if (isUndecodable(value, key)) return `# ${UNDECODABLE_MARK}.\n`;
  const result = toKubectlObject(value);
  if (result.object === undefined) return formatKubernetesValue(value);
  const metadata = { ...Object(result.object.metadata), managedFields: undefined };
  const comments = result.unknownFields.map((path) => `# Omits the unknown field ${quoteYamlString(path)}\n`);
  return comments.join('') + formatYamlDocument({ ...result.object, metadata });
}

/** Returns undefined if `raft log undelete` would not write the deleted key. */
export function formatUndeleteCommand(
  { key, change, next }: KeyDeletion,
  roots: readonly string[],
  logArguments: SuggestedArgs,
): string | undefined {
  // Such a key would be taken for a flag, or cannot be typed.
  if (/^-|[\p{C}\ufffd]/u.test(key) || isTransientKey(key, roots)) return undefined;
  const format = (...args: SuggestedArgs) => suggest('log undelete', [...logArguments, ...args]);
  const object = parseObjectKey(key, roots);
  if (object === undefined) return next === undefined ? format(key, { output: 'restore.txn' }) : undefined;
  return format(`${formatResource(object)}/${object.name}`, {
    n: object.namespace,
    // An object that was created again may also have been deleted again.
    until: next !== undefined && (change?.time ?? undefined),
    'etcd-prefix': !USUAL_ROOTS.includes(object.root) && object.root,
    secrets: object.resource === 'secrets' || isContainer(object),
    output: `${object.name}.yaml`,
  });
}
