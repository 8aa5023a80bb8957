import { getField } from '../../net/http/json.ts';

/** The answer to `maintenance/status`. Ids are hexadecimal, as `etcdctl` writes them. */
export interface MemberStatus {
  readonly id: string;
  readonly clusterId: string;
  readonly version: string;
  /** Null if it follows none. */
  readonly leaderId: string | null;
  readonly term: number;
  /** Each write raises it by one. */
  readonly revision: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly isLearner: boolean;
  readonly dbBytes: number;
  readonly dbBytesInUse: number;
  /** Such as `memberID:17723473859817924102 alarm:NOSPACE `. */
  readonly errors: readonly string[];
}

/** A line of the member list. */
export interface ListedMember {
  readonly id: string;
  /** Empty until it has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

/** etcd leaves out fields that are 0, false or empty, and writes numbers of 64 bits as text. */
export function statusIn(json: unknown): MemberStatus | undefined {
  const header = getField(json, 'header');
  const version = getField(json, 'version');
  const id = hexId(getField(header, 'member_id'));
  if (id === null || typeof version !== 'string') return undefined;
  return {
    id,
    clusterId: hexId(getField(header, 'cluster_id')) ?? '',
    version,
    leaderId: hexId(getField(json, 'leader')),
    term: numberIn(getField(json, 'raftTerm')),
    revision: numberIn(getField(header, 'revision')),
    commitIndex: numberIn(getField(json, 'raftIndex')),
    appliedIndex: numberIn(getField(json, 'raftAppliedIndex')),
    isLearner: getField(json, 'isLearner') === true,
    dbBytes: numberIn(getField(json, 'dbSize')),
    dbBytesInUse: numberIn(getField(json, 'dbSizeInUse')),
    errors: textsIn(getField(json, 'errors')),
  };
}

export function memberListIn(json: unknown): readonly ListedMember[] | undefined {
  const members = getField(json, 'members');
  if (!Array.isArray(members)) return undefined;
  return members.flatMap((member: unknown) => {
    const id = hexId(getField(member, 'ID'));
    if (id === null) return [];
    const name = getField(member, 'name');
    return {
      id,
      name: typeof name === 'string' ? name : '',
      peerUrls: textsIn(getField(member, 'peerURLs')),
      clientUrls: textsIn(getField(member, 'clientURLs')),
      isLearner: getField(member, 'isLearner') === true,
    };
  });
}

/** An alarm: `NOSPACE` or `CORRUPT`, and the member that has raised it, if that is known. */
export interface Alarm {
  readonly type: string;
  readonly memberId: string | null;
}

/** The alarms in the errors of a status, or in the reason of `/health`. */
export function alarmsIn(texts: readonly string[]): readonly Alarm[] {
  return texts.flatMap((text) => {
    const [, id, type] = /(?:memberID:(\d+) )?\balarm[: ]([A-Z]+)/i.exec(text) ?? [];
    return type === undefined ? [] : [{ type, memberId: hexId(id) }];
  });
}

/** Null for 0, which means none. */
function hexId(decimal: unknown): string | null {
  if (typeof decimal !== 'string' || !/^[1-9]\d*$/.test(decimal)) return null;
  return BigInt(decimal).toString(16);
}

function numberIn(value: unknown): number {
  const number = typeof value === 'string' || typeof value === 'number' ? Number(value) : 0;
  return Number.isFinite(number) ? number : 0;
}

function textsIn(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((each) => typeof each === 'string') : [];
}
