// Decides which keys belong to Kubernetes. A root is the --etcd-prefix of an API server. Other programs have keys such
// as /app/secrets/db/password too, so an unusual root counts only once an object is found under it.

import { startsWith } from '../../lib/bytes.ts';
import { isRecord } from '../../lib/json.ts';
import { decodeStoredObject, PROTOBUF_PREFIX } from './decode-object.ts';

/** The defaults of Kubernetes and OpenShift. */
export const USUAL_ROOTS: readonly string[] = ['/registry', '/kubernetes.io', '/openshift.io'];

/** Custom resources have an API group. */
const RESOURCE_PATTERN = /\/(?:[^/]*\.[^/]*\/)?[^/]+\//y;

export function findRoot(key: string, roots = USUAL_ROOTS): string | undefined {
  return roots.find((root) => key[root.length] === '/' && key.startsWith(root));
}

/** Returns a prefix such as `/registry/pods/`. */
export function findResourcePrefix(key: string, roots = USUAL_ROOTS): string | undefined {
  const root = findRoot(key, roots);
  if (root === undefined) return undefined;
  RESOURCE_PATTERN.lastIndex = root.length;
  return RESOURCE_PATTERN.test(key) ? key.slice(0, RESOURCE_PATTERN.lastIndex) : undefined;
}

export class RootFinder {
  /** A root comes before any root that contains it. */
  roots = USUAL_ROOTS;
  /** Decoding is slow, so one object stands for all of its resource. */
  readonly #checkedPrefixes = new Set<string | undefined>();

  observe(key: string, value: Uint8Array): void {
    if (!startsWith(value, PROTOBUF_PREFIX) && !key.endsWith('/namespaces/kube-system')) return;
    const prefix = findResourcePrefix(key, this.roots);
    if (prefix !== undefined && this.#checkedPrefixes.has(prefix)) return;
    const root = inferRoot(key, value);
    if (root === undefined) return;
    if (this.roots.includes(root)) this.#checkedPrefixes.add(prefix);
    else this.roots = [...this.roots, root].sort((a, b) => b.length - a.length);
  }
}

/** The key of an object is ROOT/[GROUP/]RESOURCE/[NAMESPACE/]NAME. */
function inferRoot(key: string, value: Uint8Array): string | undefined {
  // OpenShift's own resources can have two directories.
  if (key.startsWith('/openshift.io/')) return '/openshift.io';
  const { object } = decodeStoredObject(value, (field) => ['metadata', 'name', 'namespace'].includes(field)) ?? {};
  if (!isRecord(object?.metadata) || !key.startsWith('/')) return undefined;
  const path = `/${[object.metadata.namespace, object.metadata.name].filter(Boolean).join('/')}`;
  if (!key.endsWith(path)) return undefined;
  const [, parent] = /^(.*?)\/(?:services\/(?:specs|endpoints)|[^/]+)$/.exec(key.slice(0, -path.length)) ?? [];
  const group = `/${String(object.apiVersion).split('/')[0]}`;
  return group.includes('.') && parent?.endsWith(group) ? parent.slice(0, -group.length) : parent;
}
