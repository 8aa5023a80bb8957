// Joins the changes of an etcd key with the API server's audit log, which alone knows the users. A successful request
// need not have written: one that changes nothing returns the resourceVersion of someone else's write. So a user is
// named only if a request shows that it made the change, and no request of another user could have made it.
// One case cannot be told apart: the log lacks the real request, but has a repetition of it from the same moment.

import type { AuditUser, KubernetesWrite, LogPosition } from '../../inspect/model/kubernetes-write.ts';
import { findOwnValue, isRecord, isShallowJson } from '../../lib/json.ts';
import { parseSeconds } from './find-writer.ts';
import { findRoot } from './key-roots.ts';

interface ApiObject {
  readonly metadata?: { readonly name?: string; readonly uid?: string; readonly resourceVersion?: string };
  readonly items?: readonly ApiObject[];
}

/** The parts of an audit.k8s.io/v1 Event that matter here. The level Metadata has no request or response object. */
export interface AuditEvent {
  readonly verb: string;
  readonly requestURI: string;
  readonly userAgent?: string;
  readonly user?: { readonly username?: string };
  readonly impersonatedUser?: { readonly username?: string };
  readonly objectRef?: Partial<
    Record<'apiGroup' | 'resource' | 'subresource' | 'namespace' | 'name' | 'uid' | 'resourceVersion', string>
  >;
  readonly responseStatus?: { readonly code?: number; readonly details?: { readonly uid?: string } };
  readonly requestObject?: unknown;
  readonly responseObject?: ApiObject;
  readonly requestReceivedTimestamp: string;
  readonly stageTimestamp: string;
}

export function isAuditEvent(json: unknown): json is AuditEvent {
  const names = ['auditID', 'verb', 'requestURI', 'requestReceivedTimestamp', 'stageTimestamp'];
  return isRecord(json) && names.every((name) => typeof json[name] === 'string');
}

/** How far a request may be from the estimated time of its entry. Leases, which date the log, are renewed every 10 s. */
const TOLERANCE_SECONDS = 15;

type AuditedRequest = NonNullable<ReturnType<typeof summarizeRequest>>;

/** The audited requests that may have changed one key. */
export class KeyAudit {
  readonly #key: string;
  readonly #requestsByMinute = new Map<number, AuditedRequest[]>();

  constructor(key: string) {
    this.#key = key;
  }

  add(event: AuditEvent): void {
    const request = summarizeRequest(event, this.#key);
    if (request === undefined) return;
    const minute = Math.floor(request.start / 60);
    this.#requestsByMinute.getOrInsert(minute, []).push(request);
  }

  findUser(write: KubernetesWrite, { revision, time: isoTime, timeIs }: LogPosition): AuditUser | undefined {
    const uid = (write.after ?? write.before)?.uid;
    // Without a UID, only the time tells the object from an earlier one of the same name.
    if (isoTime === null || (timeIs === 'after' && !uid)) return undefined;
    const time = parseSeconds(isoTime);
    const nearby = [-2, -1, 0, 1]
      .flatMap((offset) => this.#requestsByMinute.get(Math.floor(time / 60) + offset) ?? [])
      .filter(({ start, end }) => start - TOLERANCE_SECONDS <= time && time <= end + TOLERANCE_SECONDS);
    const requests = nearby.filter((request) => !request.uid || !uid || request.uid === uid);
    // If the log knows the object only under another UID, it may be the log of another cluster.
    if (requests.length < nearby.length && !requests.some((request) => request.uid)) return undefined;
    const returning = requests.filter((request) => uid && request.revision === revision);
    const certain = returning.find(({ hasWritten }) => hasWritten || write.after === null);
    if (certain !== undefined) return certain.sender;
    // A request that arrived after the revision had been returned came too late to create it.
    const deadline = Math.min(...returning.map(({ end }) => end));
    const candidates = requests.filter((request) => request.start <= deadline && canExplain(request, write, revision));
    const sender = candidates.find(
      (each) => each.isSuccess && hasLeftTrace(each, write, returning.includes(each)),
    )?.sender;
    return candidates.every((each) => JSON.stringify(each.sender) === JSON.stringify(sender)) ? sender : undefined;
  }
}

/** Returns the second in which the object began to terminate, or 0 if this write did not begin that. */
function findTerminationTime({ before, after }: KubernetesWrite): number {
  return before?.deletedAt === 0 ? (after?.deletedAt ?? 0) : 0;
}

/** Whether nothing rules out that the request made the write. */
function canExplain(request: AuditedRequest, write: KubernetesWrite, revision: string | null): boolean {
  const { writer, after } = write;
  const second = writer?.time ?? findTerminationTime(write);
  if (second !== 0 && (second < Math.floor(request.start) || second > request.end)) return false;
  if (after === null || findTerminationTime(write) !== 0) return request.isDeletion;
  if (revision !== null && request.revision !== undefined && request.revision !== revision) return false;
  return writer === undefined || (request.manager === writer.manager && !request.isDeletion);
}

/** Whether the write shows a trace of a request that can explain it. */
function hasLeftTrace(request: AuditedRequest, write: KubernetesWrite, hasReturnedRevision: boolean): boolean {
  const { before, after, writer } = write;
  if (after === null) return request.isGone || (before?.deletedAt === 0 && request.uid === before.uid);
  if (writer !== undefined || findTerminationTime(write) !== 0) return request.isNamed;
  const isScaled = request.isScale && before != null && before.generation !== after?.generation;
  return hasReturnedRevision && (isScaled || request.removedFields.some(write.hasRemovedField));
}

/** Matches the name of a field that a merge patch or a JSON patch removes. */
const REMOVED_FIELD_PATTERN = /"([^"]+)":null|"op":"remove","path":"[^"]*\/([^"]+)"/g;

/** Reduces an event to what `KeyAudit` compares with a write. Returns undefined if the request cannot have changed `key`. */
function summarizeRequest(event: AuditEvent, key: string) {
  const { verb, requestURI, responseStatus, responseObject } = event;
  const objectRef = event.objectRef ?? {};
  const code = responseStatus?.code ?? 0;
  // A request that failed with a server error, such as a timeout, may still have written.
  if (!/^(?:create|update|patch|delete)/.test(verb) || code < 200 || (code >= 300 && code < 500)) return undefined;
  const keyName = key.slice(key.lastIndexOf('/') + 1);
  const isList = Array.isArray(responseObject?.items);
  const object = isList ? responseObject?.items?.find((item) => item?.metadata?.name === keyName) : responseObject;
  const name = objectRef.name ?? object?.metadata?.name;
  const mayInclude = name === undefined ? verb === 'deletecollection' && !isList : name === keyName;
  if (!mayInclude || !isKeyInResource(key, objectRef)) return undefined;
  const isDeletion = verb.startsWith('delete') || objectRef.subresource === 'eviction';
  const query = new URLSearchParams(requestURI.split('?')[1]);
  const needsBody = isDeletion || verb === 'patch';
  const body = needsBody && isShallowJson(event.requestObject) ? JSON.stringify(event.requestObject ?? null) : '';
  if (query.has('dryRun') || (isDeletion && body.includes('"dryRun":['))) return undefined;
  const revision = object?.metadata?.resourceVersion;
  const isRevisionNew =
    verb === 'update' && Number(objectRef.resourceVersion) > 0 && objectRef.resourceVersion !== revision;
  return {
    sender: { user: event.user?.username ?? '', impersonatedUser: event.impersonatedUser?.username ?? null },
    manager: query.get('fieldManager') || String(event.userAgent).split('/')[0],
    start: parseSeconds(event.requestReceivedTimestamp),
    end: parseSeconds(event.stageTimestamp),
    // The UID in a request for a new object is the client's, and the API server replaces it.
    uid: object?.metadata?.uid ?? responseStatus?.details?.uid ?? (verb === 'update' ? objectRef.uid : undefined),
    revision,
    hasWritten: code === 201 || isRevisionNew,
    isSuccess: code < 300,
    isNamed: name !== undefined,
    isDeletion,
    isGone: responseStatus?.details?.uid !== undefined,
    isScale: objectRef.subresource === 'scale',
    removedFields: Array.from(body.matchAll(REMOVED_FIELD_PATTERN), ([, merged, removed]) => merged ?? removed ?? ''),
  };
}

/** The built-in resources that are stored under another name. */
const DIRECTORIES_BY_RESOURCE: Readonly<Record<string, string>> = {
  nodes: 'minions',
  services: 'services/specs',
  endpoints: 'services/endpoints',
  ingresses: 'ingress',
  replicationcontrollers: 'controllers',
};

/** Whether `key` belongs to this resource and namespace. Only the keys of custom resources have the API group. */
function isKeyInResource(
  key: string,
  { apiGroup = '', resource = '', namespace }: AuditEvent['objectRef'] & {},
): boolean {
  const directory = key.slice(findRoot(key)?.length, key.lastIndexOf('/'));
  // A key alone does not show where an unusual root ends.
  const isIn = (path: string) => (findRoot(key) ? directory === `/${path}` : directory.endsWith(`/${path}`));
  const suffix = namespace === undefined || resource === 'namespaces' ? '' : `/${namespace}`;
  if (isIn(`${apiGroup}/${resource}${suffix}`)) return true;
  const isBuiltIn = /^[^.]*$|\.(?:k8s|openshift)\.io$/.test(apiGroup);
  return isBuiltIn && isIn(`${findOwnValue(DIRECTORIES_BY_RESOURCE, resource) ?? resource}${suffix}`);
}
