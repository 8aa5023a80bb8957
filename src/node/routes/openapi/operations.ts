import type { RaftErrorCode } from '../../../lib/errors.ts';
import { HEADERS } from '../../../net/http/paths.ts';
import {
  BYTES_CONTENT,
  CONSISTENCY,
  header,
  json,
  lines,
  MACHINE_CONTENT,
  type Operation,
  type Parameter,
  query,
  SESSION,
  TEXT_CONTENT,
} from './operation.ts';
import { integer, string } from './schema.ts';
import {
  commandLine,
  itemPage,
  membership,
  nodeReport,
  nodeStatus,
  peerAnswer,
  peers,
  reservation,
  reservationResult,
  transfer,
  transferred,
  upgraded,
  watchLine,
  written,
} from './schemas.ts';

/** Errors of every request that the leader handles. */
const LEADER: readonly RaftErrorCode[] = ['no-leader', 'not-leader', 'too-many', 'unreachable'];

const READ: readonly RaftErrorCode[] = [...LEADER, 'bad-request', 'machine-error'];

const WRITE: readonly RaftErrorCode[] = [
  ...READ,
  'too-large',
  'session-expired',
  'outcome-unknown',
  'unsupported',
  'state-full',
  'disk-full',
];

const CHANGE: readonly RaftErrorCode[] = [
  ...LEADER,
  'bad-request',
  'usage',
  'answered-no',
  'quorum-at-risk',
  'change-in-progress',
  'configuration',
  'unsupported',
  'outcome-unknown',
];

const KEY: Parameter = {
  name: 'key',
  in: 'path',
  required: true,
  description: 'Any text. Slashes may be sent as they are or as `%2F`.',
  schema: string,
};

const IF_MATCH = header('If-Match', 'Only if the item still has this `ETag`; `*`: only if there is an item.');

const COMMAND = {
  tag: 'commands',
  body: MACHINE_CONTENT,
  answer: MACHINE_CONTENT,
  answerHeaders: [HEADERS.index, HEADERS.term],
  errors: WRITE,
};

const BAD_WRITE = '`bad-request`, also for a condition or an expiry in the query, such as `cas` or `ttl`.';

/** All requests but those between nodes. A parameter at the end of a path takes the rest of it. */
export const OPERATIONS: Readonly<Record<string, Operation>> = {
  'GET /kv': {
    id: 'listItems',
    tag: 'items',
    summary: 'List items in the order of their keys.',
    parameters: [
      query('prefix', 'Only keys that begin with this.'),
      query('after', 'Only keys after this one.'),
      query('limit', 'The maximum number of items.', integer),
      CONSISTENCY,
    ],
    answer: json(itemPage),
    errors: READ,
  },
  'GET /kv/{key}': {
    id: 'getItem',
    tag: 'items',
    summary: 'Read the value of an item.',
    parameters: [KEY, CONSISTENCY, IF_MATCH, header('If-None-Match', 'Only if the item has another `ETag`.')],
    answer: TEXT_CONTENT,
    answerHeaders: ['ETag'],
    errors: READ,
    statuses: {
      304: 'The item still has the `ETag` of `If-None-Match`.',
      404: 'There is no such key.',
      412: '`If-Match` does not hold.',
    },
  },
  'PUT /kv/{key}': {
    id: 'putItem',
    tag: 'items',
    summary: 'Write an item.',
    parameters: [KEY, IF_MATCH, header('If-None-Match', '`*`: only if there is no item.'), ...SESSION],
    body: TEXT_CONTENT,
    answer: json(written),
    answerHeaders: ['ETag'],
    errors: WRITE,
    statuses: { 400: BAD_WRITE, 412: 'The condition does not hold. Nothing was written.' },
  },
  'DELETE /kv/{key}': {
    id: 'deleteItem',
    tag: 'items',
    summary: 'Delete an item.',
    parameters: [KEY, IF_MATCH, ...SESSION],
    answer: json(written),
    errors: WRITE,
    statuses: {
      400: BAD_WRITE,
      404: 'There is no such key.',
      412: 'The condition does not hold. Nothing was deleted.',
    },
  },
  'POST /raft/command': {
    ...COMMAND,
    id: 'sendCommand',
    summary: 'Apply a command, and return the response of the state machine.',
    parameters: SESSION,
  },
  'POST /raft/sessioncommand': {
    ...COMMAND,
    id: 'sendSessionCommand',
    summary: 'The same in a session, so that it is safe to repeat.',
    parameters: SESSION.map((parameter) => ({ ...parameter, required: true })),
  },
  'POST /raft/commands': {
    id: 'sendCommands',
    tag: 'commands',
    summary: 'Apply many commands, one per line.',
    parameters: SESSION,
    body: TEXT_CONTENT,
    answer: lines(commandLine),
    errors: [],
  },
  'POST /raft/query': {
    id: 'sendQuery',
    tag: 'commands',
    summary: 'Query the state machine.',
    parameters: [CONSISTENCY],
    body: MACHINE_CONTENT,
    answer: MACHINE_CONTENT,
    errors: [...READ, 'too-large'],
  },
  'GET /raft/watch': {
    id: 'watchKeys',
    tag: 'commands',
    summary: 'Watch a key, or all keys with a prefix. The response is a stream that does not end.',
    parameters: [
      query('key', 'Either this or `prefix`.'),
      query('prefix', 'Either this or `key`.'),
      query('from', 'The first index to report. Required on nodes that do not lead.', integer),
      query('together', '`true`: accept several changes with the same index. All but the last have `more`.'),
    ],
    answer: lines(watchLine),
    errors: ['bad-request', 'no-leader', 'not-leader', 'too-many', 'compacted', 'unsupported'],
  },
  'GET /raft/snapshot': {
    id: 'getSnapshot',
    tag: 'cluster',
    summary: 'The state as a snapshot file.',
    answer: BYTES_CONTENT,
    errors: [...LEADER, 'unsupported'],
  },
  'GET /raft/log': {
    id: 'getLog',
    tag: 'cluster',
    summary: 'Committed entries of this node, as frames.',
    parameters: [query('from', 'The first index. Default: 1.', integer)],
    answer: BYTES_CONTENT,
    errors: ['bad-request', 'compacted'],
  },
  'GET /raft/status': {
    id: 'getStatus',
    tag: 'cluster',
    summary: 'The status of the node, and the cluster from its point of view.',
    answer: json(nodeStatus),
    errors: [],
  },
  'GET /raft/stats': {
    id: 'getStats',
    tag: 'cluster',
    summary: 'The same, with measurements and recent events.',
    answer: json(nodeReport),
    errors: [],
  },
  'GET /raft/peer': {
    id: 'getPeer',
    tag: 'cluster',
    summary: 'The stats of another member, as this node receives them.',
    parameters: [{ ...query('id', 'The id of the member.'), required: true }],
    answer: json(peerAnswer),
    errors: ['bad-request'],
  },
  'GET /raft/id': {
    id: 'getId',
    tag: 'cluster',
    summary: 'The id of the node.',
    answer: TEXT_CONTENT,
    errors: [],
  },
  'POST /raft/configuration': {
    id: 'setMembers',
    tag: 'cluster',
    summary: 'Replace the members of the cluster. The response is sent when the new members are in effect.',
    body: json(membership),
    answer: json(written),
    errors: CHANGE,
  },
  'POST /raft/setconfiguration': {
    id: 'setConfiguration',
    tag: 'cluster',
    summary: 'The same for programs of peterbourgon/raft. Errors are text.',
    isDeprecated: true,
    body: json(peers),
    answer: TEXT_CONTENT,
    errors: CHANGE,
    failure: TEXT_CONTENT,
  },
  'POST /raft/transfer': {
    id: 'transferLeadership',
    tag: 'cluster',
    summary: 'Make another node the leader.',
    body: json(transfer),
    answer: json(transferred),
    errors: [...LEADER, 'bad-request', 'usage', 'change-in-progress', 'unsupported', 'outcome-unknown'],
  },
  'POST /raft/upgrade': {
    id: 'finishUpgrade',
    tag: 'cluster',
    summary: 'Finish an upgrade. Only the leader accepts this.',
    answer: json(upgraded),
    errors: ['not-leader', 'unsupported', 'outcome-unknown'],
  },
  'POST /raft/reserve': {
    id: 'reserveStop',
    tag: 'cluster',
    summary: 'Reserve the stop of a node. Only the leader accepts this.',
    body: json(reservation),
    answer: json(reservationResult),
    errors: [...LEADER, 'bad-request', 'usage', 'unsupported', 'outcome-unknown'],
  },
  'GET /metrics': {
    id: 'getMetrics',
    tag: 'monitoring',
    summary: 'Metrics for Prometheus.',
    answer: TEXT_CONTENT,
    errors: [],
  },
  'GET /livez': {
    id: 'isLive',
    tag: 'monitoring',
    summary: 'Whether the process responds.',
    answer: TEXT_CONTENT,
    errors: [],
  },
  'GET /readyz': {
    id: 'isReady',
    tag: 'monitoring',
    summary: 'Whether the node can answer a linearizable read now.',
    answer: TEXT_CONTENT,
    errors: [],
    statuses: { 503: 'The node is not ready.' },
  },
  'GET /openapi.json': {
    id: 'getDescription',
    tag: 'monitoring',
    summary: 'This description.',
    answer: json({ type: 'object' }),
    errors: [],
  },
};
