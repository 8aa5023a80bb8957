// Several Kubernetes clusters can share an etcd, each under its own root. A file for kubectl must not mix them.

import { createUsageError } from '../../../lib/errors.ts';
import { USUAL_ROOTS } from '../../kubernetes/key-roots.ts';
import type { Deletion, DeletionHistory } from './deletions.ts';
import { isKeyNamed } from './names.ts';
import { parseObjectKey } from './object-key.ts';
import { findRangePrefix } from './ranges.ts';
import type { UndeleteRequest } from './select.ts';

interface Selection {
  readonly history: DeletionHistory;
  readonly selected: readonly Deletion[];
  readonly note?: string | undefined;
}

/** Without `etcdPrefix`, a usual root is preferred. Errors: `usage`. */
export function keepOneCluster(
  { history, selected }: Selection,
  request: UndeleteRequest,
  etcdPrefix?: string,
): Selection {
  if (etcdPrefix !== undefined) return keepRoot({ history, selected }, requireRoot(history, etcdPrefix));
  const isByKey = request.prefix !== undefined || selected.every(({ key }) => isKeyNamed(key, request.names));
  if (isByKey || history.roots.length === USUAL_ROOTS.length) return { history, selected };
  const roots = [...new Set(selected.flatMap(({ object }) => object?.root ?? []))];
  if (roots.length < 2)
    return roots[0] === undefined ? { history, selected } : keepRoot({ history, selected }, roots[0]);
  const note = `Several clusters have such deletions: ${roots.map((root) => root || '/').join(', ')}. Choose one with --etcd-prefix PREFIX.`;
  if (request.output === undefined) return { history, selected, note };
  const usual = roots.find((root) => USUAL_ROOTS.includes(root));
  if (usual === undefined) throw createUsageError(note);
  return { ...keepRoot({ history, selected }, usual), note: `${note} Using ${usual}.` };
}

function requireRoot({ deletions, existing, roots }: DeletionHistory, etcdPrefix: string): string {
  const root = `/${etcdPrefix}/`.replace(/\/+/g, '/').slice(0, -1);
  const keys = [...existing.keys(), ...deletions.map(({ key }) => key)];
  const detected = new Set(keys.flatMap((key) => parseObjectKey(key, roots)?.root ?? []));
  if (detected.has(root)) return root;
  const list = [...detected].map((each) => each || '/').join(', ') || 'none';
  throw createUsageError(
    `No Kubernetes objects were found under --etcd-prefix ${etcdPrefix}. Detected prefixes: ${list}.`,
  );
}

function keepRoot({ history, selected }: Selection, root: string): Selection {
  const isKept = ({ key }: { key: string }) => (parseObjectKey(key, history.roots)?.root ?? root) === root;
  const existing = new Map([...history.existing].filter(([key]) => isKept({ key })));
  const unknownRanges = history.unknownRanges.filter((range) => isKept({ key: findRangePrefix(range) }));
  return {
    history: { ...history, deletions: history.deletions.filter(isKept), existing, unknownRanges },
    selected: selected.filter(isKept),
  };
}
