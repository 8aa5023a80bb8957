// What the key of a Kubernetes object reveals without its value, which may be unknown or encrypted.

import { hasResource } from '../../kubernetes/field-table.ts';
import { findResourcePrefix, findRoot } from '../../kubernetes/key-roots.ts';

export interface ObjectKey {
  /** The API server's --etcd-prefix, such as `/registry`. */
  readonly root: string;
  /** The plural name, such as `deployments`. */
  readonly resource: string;
  /** The API group of a custom resource. The keys of most built-in kinds have none. */
  readonly group: string | undefined;
  readonly namespace: string | undefined;
  readonly name: string;
  /** The keys of the namespace and of the CustomResourceDefinition. Deleting either deletes the object. */
  readonly containerKeys: readonly string[];
}

const RESOURCES_BY_DIRECTORY = new Map([
  ['services/specs', 'services'],
  ['services/endpoints', 'endpoints'],
  ['ingress', 'ingresses'],
  ['minions', 'nodes'],
  ['controllers', 'replicationcontrollers'],
]);

/** Returns undefined if Kubernetes does not store an object under this key. */
export function parseObjectKey(key: string, roots?: readonly string[]): ObjectKey | undefined {
  const [ownRoot, resourcePrefix] = [findRoot(key, roots), findResourcePrefix(key, roots)];
  if (ownRoot === undefined || resourcePrefix === undefined) return undefined;
  const services = /^\/services\/(?:specs|endpoints)\//.exec(key.slice(ownRoot.length))?.[0];
  const prefix = services === undefined ? resourcePrefix : ownRoot + services;
  const directories = prefix.slice(ownRoot.length + 1, -1).split('/');
  const [name = '', namespace] = key.slice(prefix.length).split('/').reverse();
  const resource = RESOURCES_BY_DIRECTORY.get(directories.join('/')) ?? directories.at(-1) ?? '';
  const group = directories.find((directory) => directory.includes('.'));
  const root = ownRoot === '/openshift.io' ? '/kubernetes.io' : ownRoot;
  const containerKeys = [
    ...(namespace === undefined ? [] : [`${root}/namespaces/${namespace}`]),
    ...(group === undefined ? [] : [`${root}/apiextensions.k8s.io/customresourcedefinitions/${resource}.${group}`]),
  ];
  return { root, resource, group, namespace, name, containerKeys };
}

/** A custom resource can have the plural `namespaces` too, as those of Azure's Service Bus do. */
export function isNamespace(object: ObjectKey | undefined): boolean {
  return object?.resource === 'namespaces' && object.group === undefined;
}

/** Whether deleting the object deletes those in it: it is a namespace or a CustomResourceDefinition. */
export function isContainer(object: ObjectKey | undefined): boolean {
  return isNamespace(object) || object?.resource === 'customresourcedefinitions';
}

/** Whether the key would be that of a container under some root. */
export function isContainerKey(key: string): boolean {
  return /\/(?:namespaces|customresourcedefinitions)\/[^/]+$/.test(key);
}

export function isCustomResource(object: ObjectKey | undefined): boolean {
  return object?.group !== undefined && !['apiextensions.k8s.io', 'apiregistration.k8s.io'].includes(object.group);
}

/** The resources that Kubernetes creates and deletes all the time, for its own bookkeeping. */
const TRANSIENT_RESOURCES = new Set(
  `events leases masterleases peerserverleases leasecandidates ipaddresses certificatesigningrequests volumeattachments
  csinodes csistoragecapacities resourceslices`.split(/\s+/),
);

export function isTransientKey(key: string, roots: readonly string[]): boolean {
  const prefix = findResourcePrefix(key, roots)?.slice(findRoot(key, roots)?.length);
  return prefix !== undefined && TRANSIENT_RESOURCES.has(prefix.slice(1, -1));
}

const RESOURCES_BY_SHORT_NAME = new Map(
  `cj:cronjobs cm:configmaps crd:customresourcedefinitions crds:customresourcedefinitions deploy:deployments
  ds:daemonsets ep:endpoints hpa:horizontalpodautoscalers ing:ingresses limits:limitranges netpol:networkpolicies
  no:nodes ns:namespaces pc:priorityclasses pdb:poddisruptionbudgets po:pods pv:persistentvolumes
  pvc:persistentvolumeclaims quota:resourcequotas rc:replicationcontrollers rs:replicasets sa:serviceaccounts
  sc:storageclasses sts:statefulsets svc:services`
    .split(/\s+/)
    .map((pair) => pair.split(':') as [string, string]),
);

/** Tests a name as kubectl accepts it: `deployment/api`, `deploy/api`, `deployments.apps/api`, or only `deployments`. */
export function hasKubectlName(object: ObjectKey, text: string): boolean {
  const [type = '', ...path] = text.split('/');
  const { plurals, group } = parseKind(type);
  const hasGroup = group === undefined || object.group === undefined || object.group === group;
  const hasName = path.length === 0 || [object.name, formatObjectName(object)].includes(path.join('/'));
  return plurals.includes(object.resource) && hasGroup && hasName;
}

function parseKind(type: string) {
  const [kind = '', ...groupParts] = type.toLowerCase().split('.');
  const plurals = [kind, `${kind}s`, `${kind}es`, kind.replace(/y$/, 'ies'), RESOURCES_BY_SHORT_NAME.get(kind)];
  return { plurals, group: groupParts.length === 0 ? undefined : groupParts.join('.') };
}

/** Matches a path below a root that ends before the directory of a resource does. */
export const PARTIAL_DIRECTORY_PATTERN = /^(?:([^/]*\.[^/]*)\/)?((?:services\/)?[^/]*)$/;

/** Whether the keys that begin with such a path can hold objects of a kind, such as `widgets.example.com`. */
export function mayHoldKind(path: string, type: string): boolean {
  const [, directory, start = ''] = PARTIAL_DIRECTORY_PATTERN.exec(path) ?? [];
  const { plurals, group } = parseKind(type);
  const hasPlural = (prefix: string) => plurals.some((plural) => plural?.startsWith(prefix));
  if (directory !== undefined) return (group ?? directory) === directory && hasPlural(start);
  const renamed = [...RESOURCES_BY_DIRECTORY].filter(([name]) => name.startsWith(start));
  if (hasPlural(start) || group?.startsWith(start) || renamed.some(([, plural]) => hasPlural(plural))) return true;
  // Unless it is the directory of a built-in kind, the path may be the start of any group.
  return group === undefined && !start.includes('/') && !hasResource(start);
}

export function formatObjectName({ namespace, name }: ObjectKey): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}
