// What the key of a Kubernetes object reveals without its value, which may be unknown or encrypted.

import { findResourcePrefix } from '../format/describe-entry.ts';

export interface ObjectKey {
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
export function parseObjectKey(key: string): ObjectKey | undefined {
  const prefix = /^\/[^/]+\/services\/(?:specs|endpoints)\//.exec(key)?.[0] ?? findResourcePrefix(key);
  if (prefix === undefined) return undefined;
  const [, root, ...directories] = prefix.slice(0, -1).split('/');
  const [name = '', namespace] = key.slice(prefix.length).split('/').reverse();
  const resource = RESOURCES_BY_DIRECTORY.get(directories.join('/')) ?? directories.at(-1) ?? '';
  const group = directories.find((directory) => directory.includes('.'));
  const base = root === 'openshift.io' ? '/kubernetes.io' : `/${root}`;
  const containerKeys = [
    ...(namespace === undefined ? [] : [`${base}/namespaces/${namespace}`]),
    ...(group === undefined ? [] : [`${base}/apiextensions.k8s.io/customresourcedefinitions/${resource}.${group}`]),
  ];
  return { resource, group, namespace, name, containerKeys };
}

/** A custom resource can have the plural `namespaces` too, as those of Azure's Service Bus do. */
export function isNamespace(object: ObjectKey | undefined): boolean {
  return object?.resource === 'namespaces' && object.group === undefined;
}

/** Whether deleting the object deletes those in it: it is a namespace or a CustomResourceDefinition. */
export function isContainer(object: ObjectKey | undefined): boolean {
  return isNamespace(object) || object?.resource === 'customresourcedefinitions';
}

/** Like `isContainer`, but it rules out most keys without parsing them. */
export function isContainerKey(key: string): boolean {
  return /\/(?:namespaces|customresourcedefinitions)\//.test(key) && isContainer(parseObjectKey(key));
}

export function isCustomResource(object: ObjectKey | undefined): boolean {
  return object?.group !== undefined && !['apiextensions.k8s.io', 'apiregistration.k8s.io'].includes(object.group);
}

/** The resources that Kubernetes creates and deletes all the time, for its own bookkeeping. */
const TRANSIENT_RESOURCES = new Set(
  `events leases masterleases peerserverleases leasecandidates ipaddresses certificatesigningrequests volumeattachments
  csinodes csistoragecapacities resourceslices`.split(/\s+/),
);

export function isTransientKey(key: string): boolean {
  const prefix = findResourcePrefix(key);
  return prefix !== undefined && TRANSIENT_RESOURCES.has(prefix.slice(prefix.indexOf('/', 1) + 1, -1));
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
  const [kind = '', ...groupParts] = type.toLowerCase().split('.');
  const plurals = [kind, `${kind}s`, `${kind}es`, kind.replace(/y$/, 'ies'), RESOURCES_BY_SHORT_NAME.get(kind)];
  const hasGroup = groupParts.length === 0 || object.group === undefined || object.group === groupParts.join('.');
  const hasName = path.length === 0 || [object.name, formatObjectName(object)].includes(path.join('/'));
  return plurals.includes(object.resource) && hasGroup && hasName;
}

export function formatObjectName({ namespace, name }: ObjectKey): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}
