// Encodes and validates the hello: the header of each message that identifies a node and the state of its data.

import type { IncomingHttpHeaders } from 'node:http';
import { INDEX_MAX, MEMBERS_MAX } from '../../lib/limits.ts';
import { isPeerUrl } from '../../lib/node-url.ts';
import { getField } from '../../net/http/json.ts';
import { HEADERS } from '../../net/http/paths.ts';
import { parseNodeId } from '../model/brands.ts';
import type { Hello } from '../ports.ts';
import { isDataLoss } from './admission.ts';

/** The maximum length of a string in a hello. An error message that rejects the sender may quote these strings. */
export const HELLO_TEXT_LENGTH_MAX = 256;

/** The maximum length of the member list in `Hello.group`, the summary of the sender's cluster. */
export const MEMBERS_TEXT_LENGTH_MAX = 4_096;

/** Encodes a hello as an HTTP header: JSON in ASCII. */
export function encodeHello(hello: Hello): string {
  return JSON.stringify(hello).replaceAll(
    /[^ -~]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Returns undefined if the header is missing or malformed. */
export function parseHelloHeader(headers: IncomingHttpHeaders): Hello | undefined {
  const text = headers[HEADERS.hello];
  return typeof text === 'string' ? parseHello(text) : undefined;
}

/** Returns undefined if the JSON is malformed. */
export function parseHello(text: string): Hello | undefined {
  try {
    const hello: Hello = JSON.parse(text);
    return isHello(hello) ? hello : undefined;
  } catch {
    return undefined;
  }
}

/** Whether all fields have valid types and ranges. See `Hello` for their meanings. */
function isHello(value: { readonly [Key in keyof Hello]: unknown }): boolean {
  const { id, url, clusterId, incarnation, machine, run, format, startCount, levelMax = 0, name = '', atStart } = value;
  const { version = '', valueHashes = [], responseHashes = [] } = value;
  const stringFields = [clusterId, incarnation, run, name, version];
  const isIntegerUpTo = (count: unknown, max: number) =>
    Number.isInteger(count) && Number(count) >= 0 && Number(count) <= max;
  return (
    parseNodeId(String(id)) !== undefined &&
    stringFields.every((text) => typeof text === 'string' && text.length <= HELLO_TEXT_LENGTH_MAX) &&
    (machine === null || (typeof machine === 'string' && machine.length <= HELLO_TEXT_LENGTH_MAX)) &&
    (url === null || (typeof url === 'string' && isPeerUrl(url) && URL.canParse(url))) &&
    [format, startCount, value.term, levelMax].every((field) => isIntegerUpTo(field, Number.MAX_SAFE_INTEGER)) &&
    [value.lastIndex, value.commitIndex, value.memberAt ?? 0].every((index) => isIntegerUpTo(index, INDEX_MAX)) &&
    (atStart === undefined || ['term', 'lastIndex'].every((key) => Number.isInteger(getField(atStart, key)))) &&
    (value.commands === undefined || Array.isArray(value.commands)) &&
    (value.versions === undefined || areVersions(value.versions)) &&
    (value.unreached === undefined || Array.isArray(value.unreached)) &&
    isOptionalClusterDescription(value.group) &&
    (value.comparison === undefined || isComparison(value.comparison)) &&
    [value.stateHashes, valueHashes, responseHashes].every(isHashList)
  );
}

function areVersions(value: unknown): boolean {
  const [oldest, changes] = [getField(value, 'oldest'), getField(value, 'changes')];
  return Number.isSafeInteger(oldest) && Number(oldest) > 0 && Array.isArray(changes) && changes.every(Array.isArray);
}

function isHashList(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => Array.isArray(item) && item.every(Number.isInteger));
}

function isOptionalClusterDescription(value: unknown): boolean {
  const [members, size] = [getField(value, 'members'), getField(value, 'size')];
  const hasValidMembers = typeof members === 'string' && members.length <= MEMBERS_TEXT_LENGTH_MAX;
  return value === undefined || (hasValidMembers && Number.isInteger(size) && Number(size) > 0);
}

/** Validates `Hello.comparison`: the sender's verdict on whether the receiver's data is complete or partly lost. */
function isComparison(value: unknown): boolean {
  const finding = getField(value, 'finding');
  const isFinding = finding === 'complete' || isDataLoss(finding);
  return isFinding && Number.isInteger(getField(value, 'asOf') ?? 0) && areVoterGroups(getField(value, 'voters'));
}

/** Whether `value` is one list of voter ids, or two during joint consensus. */
function areVoterGroups(value: unknown): boolean {
  const isIdList = (group: unknown) =>
    Array.isArray(group) &&
    group.length <= MEMBERS_MAX &&
    group.every((id) => typeof id === 'string' && parseNodeId(id) !== undefined);
  return Array.isArray(value) && [1, 2].includes(value.length) && value.every(isIdList);
}
