import type { RaftErrorCode } from '../../../lib/errors.ts';
import { COMMAND_SCHEMA, QUERY_SCHEMA } from '../../../machines/kv/request-schemas.ts';
import { HEADERS } from '../../../net/http/paths.ts';
import { NDJSON_CONTENT_TYPE } from '../../../net/http/route.ts';
import { bytes, enumeration, integer, type Schema, string } from './schema-builders.ts';
import * as schemas from './schemas.ts';

/** The OpenAPI description of one method and path. Other details, such as the required role, come from its route. */
export interface Operation {
  /** The name of the function in a generated client. */
  readonly id: string;
  readonly tag: string;
  readonly summary: string;
  readonly isDeprecated?: true;
  readonly parameters?: readonly OperationParameter[];
  readonly body?: BodySchemas;
  /** The body of the 200 response. */
  readonly response: BodySchemas;
  readonly responseHeaders?: readonly string[];
  /** The body of a 422 response, with which the state machine rejects a command or a query. */
  readonly rejection?: BodySchemas;
  /** The error codes that a client should expect. Each code determines its HTTP status. */
  readonly errors: readonly RaftErrorCode[];
  /** Descriptions of further status codes. All except 304 have an `ErrorBody`. */
  readonly extraStatuses?: Readonly<Record<number, string>>;
  /** Further media types of error responses, for a route whose errors are not always an `ErrorBody`. */
  readonly errorContent?: BodySchemas;
}

interface OperationParameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required?: boolean;
  readonly description?: string;
  readonly schema: Schema<never>;
}

/** The schemas of a request or response body, by media type. `Schema<never>` stands for any schema. */
type BodySchemas = Readonly<Record<string, { readonly schema: Schema<never> }>>;

const TEXT_CONTENT: BodySchemas = { 'text/plain': { schema: string } };

const BYTES_CONTENT: BodySchemas = { 'application/octet-stream': { schema: bytes } };

/** The body of a state machine command or query: text for the key-value store, otherwise arbitrary bytes. */
const MACHINE_CONTENT: BodySchemas = { ...TEXT_CONTENT, ...BYTES_CONTENT };

/** Nodes label every machine's response as text or bytes, also the store's JSON, hence the extension `x-json`. */
const MACHINE_RESPONSE: BodySchemas = {
  'text/plain': {
    schema: { ...string, description: 'From the store: a `StoreResponse` as JSON.', 'x-json': schemas.storeResponse },
  },
  ...BYTES_CONTENT,
};

export function toJsonContent(schema: Schema<never>): BodySchemas {
  return { 'application/json': { schema } };
}

/** One JSON document per line. OpenAPI 3.0 cannot express this, hence the extension `x-line`. */
function toNdjsonContent(lineSchema: Schema<never>): BodySchemas {
  return { [NDJSON_CONTENT_TYPE]: { schema: { ...string, 'x-line': lineSchema } } };
}

function defineQueryParameter(name: string, description: string, schema: Schema<never> = string): OperationParameter {
  return { name, in: 'query', description, schema };
}

function defineHeaderParameter(name: string, description: string, schema: Schema<never> = string): OperationParameter {
  return { name, in: 'header', description, schema };
}

const CONSISTENCY_PARAMETER = defineQueryParameter(
  'consistency',
  '`stale` reads the local state of this node, which may be behind the leader.',
  enumeration('linearizable', 'stale'),
);

const RELAY_PARAMETER = defineQueryParameter('relay', 'Set to `true` to let a follower forward this to the leader.');

const MEMBER_PARAMETER = defineQueryParameter('member', 'The id of the member. Default: this node.');

const READER_PARAMETERS: readonly OperationParameter[] = [
  defineHeaderParameter(
    HEADERS.client,
    'A random ID of the client. Waiting reads take turns by this ID, or else by connection.',
  ),
  defineHeaderParameter(
    HEADERS.timeout,
    'How many milliseconds the caller will wait. A read that is still queued by then is skipped.',
    integer,
  ),
];

/** The session headers, which ensure that a command is applied only once even if it is retried. */
const SESSION_PARAMETERS: readonly OperationParameter[] = [
  defineHeaderParameter(HEADERS.session, 'The id of a session: 32 hexadecimal digits. Send all four headers or none.'),
  defineHeaderParameter(HEADERS.sequence, 'The sequence number of the command in its session, starting at 1.', integer),
  defineHeaderParameter(HEADERS.acknowledged, 'The lowest sequence number still awaiting a response.', integer),
  defineHeaderParameter(HEADERS.sessionOpened, '`lastApplied` of a node when the session began.', integer),
];

/** The errors that any request handled by the leader can return. */
const LEADER_ERRORS: readonly RaftErrorCode[] = ['no-leader', 'not-leader', 'too-many', 'unreachable'];

const READ_ERRORS: readonly RaftErrorCode[] = [...LEADER_ERRORS, 'bad-request', 'machine-error'];

const WRITE_ERRORS: readonly RaftErrorCode[] = [
  ...READ_ERRORS,
  'too-large',
  'session-expired',
  'outcome-unknown',
  'unsupported',
  'state-full',
  'disk-full',
];

const MEMBERSHIP_CHANGE_ERRORS: readonly RaftErrorCode[] = [
  ...LEADER_ERRORS,
  'bad-request',
  'usage',
  'answered-no',
  'quorum-at-risk',
  'change-in-progress',
  'configuration',
  'unsupported',
  'outcome-unknown',
];

const KEY_PARAMETER: OperationParameter = {
  name: 'key',
  in: 'path',
  required: true,
  description: 'The key. Slashes can be sent unescaped or as `%2F`.',
  schema: string,
};

const IF_MATCH_PARAMETER = defineHeaderParameter(
  'If-Match',
  'Proceed only if the item has this `ETag`. `*` matches any existing item.',
);

const COMMON_COMMAND_FIELDS = {
  tag: 'commands',
  body: { ...MACHINE_CONTENT, ...toJsonContent(COMMAND_SCHEMA) },
  response: MACHINE_RESPONSE,
  responseHeaders: [HEADERS.index, HEADERS.term],
  errors: WRITE_ERRORS,
};

/** The client API by method and path. A parameter at the end of a path matches the entire rest of the path. */
export const OPERATIONS: Readonly<Record<string, Operation>> = {
  'GET /kv': {
    id: 'listItems',
    tag: 'items',
    summary: 'List items, sorted by key.',
    parameters: [
      defineQueryParameter('prefix', 'Return only keys with this prefix.'),
      defineQueryParameter('after', 'Return only keys that sort after this key.'),
      defineQueryParameter('limit', 'The maximum number of items.', integer),
      CONSISTENCY_PARAMETER,
      ...READER_PARAMETERS,
    ],
    response: toJsonContent(schemas.itemPage),
    errors: READ_ERRORS,
  },
  'GET /kv/{key}': {
    id: 'getItem',
    tag: 'items',
    summary: 'Read the value of an item.',
    parameters: [
      KEY_PARAMETER,
      CONSISTENCY_PARAMETER,
      IF_MATCH_PARAMETER,
      defineHeaderParameter('If-None-Match', 'Return the value only if the item has a different `ETag`.'),
      ...READER_PARAMETERS,
    ],
    response: TEXT_CONTENT,
    responseHeaders: ['ETag', HEADERS.expiresAt],
    errors: READ_ERRORS,
    extraStatuses: {
      304: 'Not modified: the `ETag` of the item matches `If-None-Match`.',
      404: 'There is no such key.',
      412: 'The `ETag` of the item does not match `If-Match`.',
    },
  },
  'PUT /kv/{key}': {
    id: 'putItem',
    tag: 'items',
    summary: 'Write an item.',
    parameters: [
      KEY_PARAMETER,
      IF_MATCH_PARAMETER,
      defineHeaderParameter('If-None-Match', 'Set to `*` to write only if the key does not exist.'),
      ...SESSION_PARAMETERS,
    ],
    body: TEXT_CONTENT,
    response: toJsonContent(schemas.writeResult),
    responseHeaders: ['ETag'],
    errors: WRITE_ERRORS,
    extraStatuses: {
      412: 'The precondition failed. Nothing was written, unless a proxy sent the request twice.',
    },
  },
  'DELETE /kv/{key}': {
    id: 'deleteItem',
    tag: 'items',
    summary: 'Delete an item.',
    parameters: [KEY_PARAMETER, IF_MATCH_PARAMETER, ...SESSION_PARAMETERS],
    response: toJsonContent(schemas.writeResult),
    errors: WRITE_ERRORS,
    extraStatuses: {
      404: 'There is no such key.',
      412: 'The precondition failed. Nothing was deleted, unless a proxy sent the request twice.',
    },
  },
  'POST /raft/command': {
    ...COMMON_COMMAND_FIELDS,
    id: 'sendCommand',
    summary: 'Apply a command, and return the response of the state machine.',
    parameters: SESSION_PARAMETERS,
    rejection: toJsonContent(schemas.storeResponse),
  },
  'POST /raft/sessioncommand': {
    ...COMMON_COMMAND_FIELDS,
    id: 'sendSessionCommand',
    summary: 'Apply a command in a session, so that it is safe to retry.',
    parameters: SESSION_PARAMETERS.map((parameter) => ({ ...parameter, required: true })),
  },
  'POST /raft/commands': {
    id: 'sendCommands',
    tag: 'commands',
    summary: 'Apply many commands, one per line.',
    parameters: SESSION_PARAMETERS,
    body: TEXT_CONTENT,
    response: toNdjsonContent(schemas.commandResultLine),
    errors: [],
  },
  'POST /raft/query': {
    id: 'sendQuery',
    tag: 'commands',
    summary: 'Query the state machine.',
    parameters: [CONSISTENCY_PARAMETER, ...READER_PARAMETERS],
    body: { ...MACHINE_CONTENT, ...toJsonContent(QUERY_SCHEMA) },
    response: MACHINE_RESPONSE,
    rejection: toJsonContent(schemas.thrownResponse),
    errors: [...READ_ERRORS, 'too-large'],
  },
  'POST /raft/batch/commands': {
    id: 'sendCommandBatch',
    tag: 'commands',
    summary: 'Apply independent commands of one session, and return an outcome for each, in a binary format.',
    parameters: SESSION_PARAMETERS.map((parameter) => ({ ...parameter, required: true })),
    body: BYTES_CONTENT,
    response: BYTES_CONTENT,
    errors: ['bad-request', 'too-large'],
  },
  'POST /raft/batch/queries': {
    id: 'sendQueryBatch',
    tag: 'commands',
    summary: 'Run linearizable queries, and return an outcome for each, in a binary format.',
    parameters: READER_PARAMETERS,
    body: BYTES_CONTENT,
    response: BYTES_CONTENT,
    errors: ['bad-request', 'too-large'],
  },
  'GET /raft/watch': {
    id: 'watchKeys',
    tag: 'commands',
    summary: 'Watch a key, or all keys with a prefix. The response is a long-lived stream.',
    parameters: [
      defineQueryParameter('key', 'The key to watch. Set either `key` or `prefix`.'),
      defineQueryParameter('prefix', 'The key prefix to watch. Set either `key` or `prefix`.'),
      defineQueryParameter('from', 'The first index to report. A follower requires `from` or `relay`.', integer),
      defineQueryParameter('relay', 'Set to `true` to let a follower fetch the start index from the leader.'),
      defineQueryParameter(
        'members',
        'Set to `true` to get a heartbeat as soon as the members change, even in a backlog.',
      ),
      defineQueryParameter(
        'together',
        'Has no effect. A node of 0.15.0 needs `true` to send several changes with the same index.',
      ),
    ],
    response: toNdjsonContent(schemas.watchLine),
    errors: ['bad-request', 'no-leader', 'not-leader', 'too-many', 'compacted', 'unsupported'],
  },
  'GET /raft/snapshot': {
    id: 'getSnapshot',
    tag: 'cluster',
    summary: 'Download a snapshot of the state.',
    response: BYTES_CONTENT,
    errors: [...LEADER_ERRORS, 'unsupported'],
  },
  'GET /raft/log': {
    id: 'getLog',
    tag: 'cluster',
    summary: 'Download the committed entries of this node, as log frames.',
    parameters: [defineQueryParameter('from', 'The first index. Default: 1.', integer)],
    response: BYTES_CONTENT,
    errors: ['bad-request', 'compacted'],
  },
  'GET /raft/stored/log': {
    id: 'getStoredLog',
    tag: 'cluster',
    summary: "Download a member's entries, committed or not. The header `raft-log-view` describes its log.",
    parameters: [
      MEMBER_PARAMETER,
      defineQueryParameter('from', 'The first index. Default: the oldest.', integer),
      defineQueryParameter('to', 'The last index. Default: the newest.', integer),
      defineQueryParameter('bytes', 'About how much to send, at least one entry. Default and maximum: 4 MiB.', integer),
    ],
    response: BYTES_CONTENT,
    errors: ['bad-request', 'unreachable', 'unsupported', 'damaged'],
  },
  'GET /raft/stored/snapshot': {
    id: 'getStoredSnapshot',
    tag: 'cluster',
    summary: "Download a part of one of a member's snapshot files.",
    parameters: [
      MEMBER_PARAMETER,
      { ...defineQueryParameter('index', 'The index of the snapshot, from `raft-log-view`.', integer), required: true },
      defineQueryParameter('offset', 'The first byte. Default: 0.', integer),
    ],
    response: BYTES_CONTENT,
    errors: ['bad-request', 'unreachable', 'unsupported', 'compacted'],
  },
  'GET /raft/status': {
    id: 'getStatus',
    tag: 'cluster',
    summary: 'Get the status of this node and its view of the cluster.',
    response: toJsonContent(schemas.nodeStatus),
    errors: [],
  },
  'GET /raft/stats': {
    id: 'getStats',
    tag: 'cluster',
    summary: 'Get the status of this node, with statistics and recent events.',
    response: toJsonContent(schemas.nodeReport),
    errors: [],
  },
  'GET /raft/peer': {
    id: 'getPeer',
    tag: 'cluster',
    summary: 'Get the statistics of another member through this node.',
    parameters: [{ ...defineQueryParameter('id', 'The id of the member.'), required: true }],
    response: toJsonContent(schemas.probeResult),
    errors: ['bad-request'],
  },
  'GET /raft/id': { id: 'getId', tag: 'cluster', summary: 'Get the node id.', response: TEXT_CONTENT, errors: [] },
  'POST /raft/configuration': {
    id: 'setMembers',
    tag: 'cluster',
    summary: 'Replace the members of the cluster. The response is sent when the new members are in effect.',
    body: toJsonContent(schemas.membershipRequest),
    response: toJsonContent(schemas.writeResult),
    errors: MEMBERSHIP_CHANGE_ERRORS,
  },
  'POST /raft/setconfiguration': {
    id: 'setConfiguration',
    tag: 'cluster',
    summary: 'Replace the members, for peterbourgon/raft clients. Errors are plain text.',
    isDeprecated: true,
    body: toJsonContent(schemas.setConfigurationRequest),
    response: TEXT_CONTENT,
    errors: MEMBERSHIP_CHANGE_ERRORS,
    errorContent: TEXT_CONTENT,
  },
  'POST /raft/transfer': {
    id: 'transferLeadership',
    tag: 'cluster',
    summary: 'Transfer leadership to another node.',
    parameters: [
      defineHeaderParameter(
        HEADERS.timeout,
        'How many milliseconds to allow for a target that is still applying its log.',
        integer,
      ),
    ],
    body: toJsonContent(schemas.transferRequest),
    response: toJsonContent(schemas.transferResult),
    errors: [...LEADER_ERRORS, 'bad-request', 'usage', 'change-in-progress', 'unsupported', 'outcome-unknown'],
  },
  'POST /raft/upgrade': {
    id: 'finishUpgrade',
    tag: 'cluster',
    summary: 'Finish an upgrade. A follower requires `relay`.',
    parameters: [RELAY_PARAMETER],
    response: toJsonContent(schemas.upgradeResult),
    errors: ['no-leader', 'not-leader', 'unreachable', 'unsupported', 'machine-error', 'outcome-unknown'],
  },
  'POST /raft/reserve': {
    id: 'reserveStop',
    tag: 'cluster',
    summary: 'Reserve permission to stop a node. A follower requires `relay`.',
    parameters: [RELAY_PARAMETER],
    body: toJsonContent(schemas.reservationRequest),
    response: toJsonContent(schemas.reservationResult),
    errors: [...LEADER_ERRORS, 'bad-request', 'usage', 'unsupported', 'outcome-unknown'],
  },
  'GET /metrics': {
    id: 'getMetrics',
    tag: 'monitoring',
    summary: 'Get Prometheus metrics.',
    response: TEXT_CONTENT,
    errors: [],
  },
  'GET /livez': {
    id: 'isLive',
    tag: 'monitoring',
    summary: 'Check liveness: whether the process responds.',
    response: TEXT_CONTENT,
    errors: [],
  },
  'GET /readyz': {
    id: 'isReady',
    tag: 'monitoring',
    summary: 'Check readiness: whether the node has joined, has its data, and can serve a linearizable read.',
    response: TEXT_CONTENT,
    errors: [],
    extraStatuses: { 503: 'The node is not ready.' },
  },
  'GET /openapi.json': {
    id: 'getDescription',
    tag: 'monitoring',
    summary: 'Get this OpenAPI document.',
    response: toJsonContent({ type: 'object' }),
    errors: [],
  },
};
