// Parses the JSON of etcd's HTTP gateway, which omits 0, false and empty fields, and quotes 64-bit numbers.

import { getField } from '../../../net/http/json.ts';

/** The response to `maintenance/status`. Ids are hexadecimal, as `etcdctl` prints them. */
export interface EtcdStatus {
  readonly id: string;
  readonly clusterId: string;
  readonly version: string;
  /** Null if the member has no leader. */
  readonly leaderId: string | null;
  readonly term: number;
  /** The store's revision, which each write increments. */
  readonly revision: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly isLearner: boolean;
  readonly dbBytes: number;
  readonly dbBytesInUse: number;
  /** Error texts, such as `memberID:17723473859817924102 alarm:NOSPACE `. */
  readonly errors: readonly string[];
}

/** An entry of etcd's member list. */
export interface ListedMember {
  readonly id: string;
  /** Empty until the member has started for the first time. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** Returns undefined if the response has no member id or version. */
export function parseEtcdStatus(json: unknown): EtcdStatus | undefined {
  const header = getField(json, 'header');
  const version = getField(json, 'version');
  const id = toHexId(getField(header, 'member_id'));
  if (id === null || typeof version !== 'string') return undefined;
  return {
    id,
    clusterId: toHexId(getField(header, 'cluster_id')) ?? '',
    version,
    leaderId: toHexId(getField(json, 'leader')),
    term: toNumberOrZero(getField(json, 'raftTerm')),
    revision: toNumberOrZero(getField(header, 'revision')),
    commitIndex: toNumberOrZero(getField(json, 'raftIndex')),
    appliedIndex: toNumberOrZero(getField(json, 'raftAppliedIndex')),
    isLearner: getField(json, 'isLearner') === true,
    dbBytes: toNumberOrZero(getField(json, 'dbSize')),
    dbBytesInUse: toNumberOrZero(getField(json, 'dbSizeInUse')),
    errors: toStringList(getField(json, 'errors')),
  };
}

export function parseMemberList(json: unknown): readonly ListedMember[] | undefined {
  const members = getField(json, 'members');
  if (!Array.isArray(members)) return undefined;
  return members.flatMap((member: unknown) => {
    const id = toHexId(getField(member, 'ID'));
    if (id === null) return [];
    const name = getField(member, 'name');
    return {
      id,
      name: typeof name === 'string' ? name : '',
      peerUrls: toStringList(getField(member, 'peerURLs')),
      clientUrls: toStringList(getField(member, 'clientURLs')),
      isLearner: getField(member, 'isLearner') === true,
    };
  });
}

/** An etcd alarm (`NOSPACE` or `CORRUPT`) and, if known, the member that raised it. */
export interface EtcdAlarm {
  readonly type: string;
  readonly memberId: string | null;
}

/** Parses the alarms from the `errors` of a status, or from the `reason` of `/health`. */
export function parseAlarms(texts: readonly string[]): readonly EtcdAlarm[] {
  return texts.flatMap((text) => {
    // Since 3.7, the number of spaces depends on the build.
    const [, id, type] = /(?:memberID:(\d+) +)?\balarm[: ]([A-Z]+)/i.exec(text) ?? [];
    return type === undefined ? [] : [{ type, memberId: toHexId(id) }];
  });
}

/** Converts a decimal id to hexadecimal. Returns null for invalid input and for 0, which etcd uses for "none". */
function toHexId(decimal: unknown): string | null {
  if (typeof decimal !== 'string' || !/^[1-9]\d*$/.test(decimal)) return null;
  return BigInt(decimal).toString(16);
}

function toNumberOrZero(value: unknown): number {
  const number = typeof value === 'string' || typeof value === 'number' ? Number(value) : 0;
  return Number.isFinite(number) ? number : 0;
}

function toStringList(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string') : [];
}
