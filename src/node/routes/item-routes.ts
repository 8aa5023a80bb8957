import type { IncomingHttpHeaders } from 'node:http';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, LIST_ITEMS_MAX, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { PATHS } from '../../net/http/paths.ts';
import {
  buildErrorResponse,
  buildJsonResponse,
  type Route,
  type RouteRequest,
  type RouteResponse,
  TEXT_TYPE,
} from '../../net/http/route.ts';
import type { KvAnswer, KvRequest } from '../../raft/kv/protocol.ts';

/** The key-value store behind the service, for requests with their options. The answers are those of the store. */
export interface ItemStore {
  command(
    request: RouteRequest,
    command: KvRequest,
  ): Promise<{ readonly index: number; readonly answer: unknown }>;
  query(request: RouteRequest, query: KvRequest): Promise<unknown>;
}

/** The response to an operation. Fields may be missing, because the leader may run another state machine. */
type Answer<Op extends KvRequest['op']> = Partial<KvAnswer<Op>> | undefined;

const NOT_FOUND = 404;
const PRECONDITION_FAILED = 412;
const NOT_MODIFIED = 304;

/**
 * Query parameters, in lower case, that are a condition or an expiry in Consul, etcd or a transaction. A write that ignored
 * one would do more than its sender means. Others are ignored, such as Consul's `token` and `dc`.
 */
const CONDITION_PARAMETER =
  /^(cas|acquire|release|prev(exist|value|index)|conditions|value|index|exists|lock|if(-(index|exists|absent|lock))?)$/;
const EXPIRY_PARAMETER = /^(ttl|ttlms|lease|ignore_lease)$/;

/** `/kv/KEY`: items as resources of the web, with their index as the entity tag. `/kv/` lists them. */
export function itemRoutes(store: ItemStore): readonly Route[] {
  const path = PATHS.items;
  return [
    {
      method: 'GET',
      path,
      role: 'read',
      asksForToken: true,
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: (request) => (request.rest === '' ? list(store, request) : read(store, request)),
    },
    {
      method: 'PUT',
      path,
      role: 'write',
      asksForToken: true,
      bodyBytesMax: COMMAND_BYTES_MAX,
      handle: (request) => write(store, request, valueIn(request)),
    },
    {
      method: 'DELETE',
      path,
      role: 'write',
      asksForToken: true,
      bodyBytesMax: SMALL_BODY_BYTES_MAX,
      handle: (request) => write(store, request, null),
    },
  ];
}

async function read(store: ItemStore, request: RouteRequest): Promise<RouteResponse> {
  const { headers } = request;
  const key = keyIn(request);
  const answer = (await store.query(request, { op: 'get', key })) as Answer<'get'>;
  const { index, value } = answer?.found === true ? answer : {};
  if (!allowsReading(headers, index)) return otherVersion(key, index);
  if (index === undefined) return missing(key);
  const body = Buffer.from(String(value));
  // A cache may keep it, but has to ask each time.
  const common = { etag: tagOf(index), 'cache-control': 'no-cache' };
  if (hasVersion(headers, index))
    return {
      status: NOT_MODIFIED,
      contentType: TEXT_TYPE,
      body: '',
      headers: { ...common, 'content-length': String(body.length) },
    };
  return { status: 200, contentType: TEXT_TYPE, body, headers: common };
}

async function list(store: ItemStore, request: RouteRequest): Promise<RouteResponse> {
  const { query } = request;
  const prefix = query.get('prefix') ?? '';
  const after = query.get('after');
  const limit = limitIn(query);
  const page = (await store.query(request, { op: 'list', prefix, limit, after })) as Answer<'list'>;
  const items = page?.items;
  const last = items?.at(-1)?.key;
  const next = new URLSearchParams({ ...Object.fromEntries(query), prefix, after: String(last) });
  return buildJsonResponse(200, { items, next: page?.more === true ? `${PATHS.items}?${next}` : null });
}

/** Writes an item, or deletes it if the value is null. */
async function write(store: ItemStore, request: RouteRequest, value: string | null): Promise<RouteResponse> {
  const key = keyIn(request);
  refuseUnsupportedParameters(request.query);
  const condition = conditionIn(request.headers);
  if (condition.type === 'never') return otherVersion(key, undefined);
  const command = commandFor(key, value, condition);
  const { index, answer } = await store.command(request, command);
  const rejection = findRejection(key, command.op, answer);
  if (rejection !== undefined) return rejection;
  const written = buildJsonResponse(200, { index });
  return value === null ? written : { ...written, headers: { etag: tagOf(index) } };
}

/** Returns the error response if the store has not made the change. */
function findRejection(key: string, op: KvRequest['op'], answer: unknown): RouteResponse | undefined {
  switch (op) {
    case 'delete':
      return (answer as Answer<'delete'>)?.found === true ? undefined : missing(key);
    case 'cas':
      return (answer as Answer<'cas'>)?.swapped === true ? undefined : otherVersion(key, undefined);
    case 'replace': {
      const result = answer as Answer<'replace'>;
      return result?.replaced === true ? undefined : otherVersion(key, result?.index);
    }
    default:
      return undefined;
  }
}

function refuseUnsupportedParameters(query: URLSearchParams): void {
  for (const name of query.keys()) {
    const isCondition = CONDITION_PARAMETER.test(name.toLowerCase());
    if (!isCondition && !EXPIRY_PARAMETER.test(name.toLowerCase())) continue;
    const advice = isCondition
      ? `For a condition, send If-Match: "INDEX" or If-None-Match: *, or a transaction to ${PATHS.command}.`
      : `For an expiry, send a transaction with "ttlMs" or "lease" to ${PATHS.command}.`;
    throw new RaftError('bad-request', `The parameter "${name}" is not supported. Nothing was changed.`, {
      suggestions: [advice],
    });
  }
}

function commandFor(key: string, value: string | null, condition: Condition): KvRequest {
  if (condition.type === 'index') return { op: 'replace', key, index: condition.index, value };
  if (condition.type !== 'absent') return value === null ? { op: 'delete', key } : { op: 'put', key, value };
  if (value !== null) return { op: 'cas', key, expect: null, value };
  throw new RaftError('bad-request', 'If-None-Match: * creates a key, so it cannot delete one.');
}

/** The key in the path: percent-encoded, or as plain UTF-8. */
function keyIn({ rest = '' }: RouteRequest): string {
  const isEncoded = !/%(?![0-9a-f]{2})/i.test(rest);
  const bytes = rest.replace(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  const key = isEncoded ? tryDecodeUtf8(Buffer.from(bytes, 'latin1')) : undefined;
  if (key === undefined)
    throw new RaftError('bad-request', 'The key in the path is not valid UTF-8 in percent-encoding.');
  if (key === '') throw new RaftError('bad-request', `The key is missing: ${PATHS.items}KEY.`);
  return key;
}

function valueIn({ body }: RouteRequest): string {
  const value = tryDecodeUtf8(body);
  if (value !== undefined) return value;
  throw new RaftError('bad-request', 'The value is not UTF-8. The key-value store holds text only.', {
    suggestions: ['Encode binary data: base64 FILE | curl -X PUT --data-binary @- URL'],
  });
}

function limitIn(query: URLSearchParams): number {
  const text = query.get('limit') ?? String(LIST_ITEMS_MAX);
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new RaftError('bad-request', `"limit" must be a positive integer, not "${text}".`);
}

function missing(key: string): RouteResponse {
  return buildErrorResponse(new RaftError('answered-no', `There is no key "${key}".`), NOT_FOUND);
}

/** `index` is that of the present item, if there is one and it is known. */
function otherVersion(key: string, index: number | undefined): RouteResponse {
  const now = index === undefined ? '' : ` It has the ETag ${tagOf(index)} now.`;
  const error = new RaftError('answered-no', `The condition for "${key}" does not hold.${now}`);
  const answer = buildErrorResponse(error, PRECONDITION_FAILED);
  return index === undefined ? answer : { ...answer, headers: { etag: tagOf(index) } };
}

/** What a write demands of the item (RFC 9110, section 13.1). `index`: that it was written there; null if it must only exist. */
export type Condition =
  | { readonly type: 'none' | 'absent' | 'never' }
  | { readonly type: 'index'; readonly index: number | null };

/** An index as an entity tag. */
function tagOf(index: number): string {
  return `"${index}"`;
}

/** Throws `bad-request` for conditions that one command cannot express. */
function conditionIn(headers: IncomingHttpHeaders): Condition {
  const [match, noneMatch] = [headers['if-match']?.trim(), headers['if-none-match']?.trim()];
  if (match !== undefined && noneMatch !== undefined)
    throw new RaftError('bad-request', 'Use If-Match or If-None-Match, not both.');
  if (noneMatch !== undefined) {
    if (noneMatch === '*') return { type: 'absent' };
    throw new RaftError('bad-request', 'For a write, If-None-Match takes only *, which creates the key.');
  }
  if (match === undefined) return { type: 'none' };
  if (match === '*') return { type: 'index', index: null };
  if (tagsIn(match).length !== 1) throw new RaftError('bad-request', 'If-Match takes one ETag, or *.');
  const index = /^"([1-9]\d{0,15})"$/.exec(match)?.[1];
  // A weak tag or one of another server never matches.
  return index === undefined ? { type: 'never' } : { type: 'index', index: Number(index) };
}

/** Whether a client that reads has this version of the item already. */
function hasVersion({ 'if-none-match': noneMatch }: IncomingHttpHeaders, index: number): boolean {
  return noneMatch !== undefined && (noneMatch.trim() === '*' || tagsIn(noneMatch).includes(tagOf(index)));
}

/** Whether the condition of a read holds for an item; undefined if there is no item. */
function allowsReading({ 'if-match': match }: IncomingHttpHeaders, index: number | undefined): boolean {
  if (match === undefined) return true;
  return index !== undefined && (match.trim() === '*' || strongTagsIn(match).includes(tagOf(index)));
}

function strongTagsIn(header: string): readonly string[] {
  return tagsIn(header.replace(/W\/"[^"]*"/g, ''));
}

/** Weak tags count like strong ones. */
function tagsIn(header: string): readonly string[] {
  return header.match(/"[^"]*"/g) ?? [];
}
