/** The paths of a node. The first five are those of peterbourgon/raft. */
export const PATHS = {
  id: '/raft/id',
  requestVote: '/raft/requestvote',
  appendEntries: '/raft/appendentries',
  command: '/raft/command',
  setConfiguration: '/raft/setconfiguration',
  greeting: '/raft/greeting',
  preVote: '/raft/prevote',
  /** A command in a session, which is applied once. */
  sessionCommand: '/raft/sessioncommand',
  installSnapshot: '/raft/installsnapshot',
  timeoutNow: '/raft/timeoutnow',
  configuration: '/raft/configuration',
  transfer: '/raft/transfer',
  upgrade: '/raft/upgrade',
  /** Many commands, one per line. */
  commands: '/raft/commands',
  query: '/raft/query',
  snapshot: '/raft/snapshot',
  log: '/raft/log',
  /** Reserves the stop of a node. */
  reserve: '/raft/reserve',
  readIndex: '/raft/readindex',
  watch: '/raft/watch',
  status: '/raft/status',
  stats: '/raft/stats',
  /** The stats of another member, as this node receives them. */
  peer: '/raft/peer',
  metrics: '/metrics',
  live: '/livez',
  ready: '/readyz',
  description: '/openapi.json',
  /** The items of the key-value store, by their keys. */
  items: '/kv/',
} as const;

/** The target of the CONNECT request for a stream between nodes. It must look like an address. */
export const STREAM_TARGET = 'raft-stream:2';

export const HEADERS = {
  /** Index and term of a command's log entry, in the response to `POST /raft/command`. */
  index: 'raft-index',
  term: 'raft-term',
  /** In the response to `GET /raft/log`: see `LogPage`. */
  commitIndex: 'raft-commit-index',
  stateHash: 'raft-state-hash',
  /** A command's place in its session (`SessionPlace`). */
  session: 'raft-session',
  sequence: 'raft-sequence',
  acknowledged: 'raft-acknowledged',
  sessionOpened: 'raft-session-opened',
  /** Marks a request from a follower, so that it is not forwarded again. */
  forwarded: 'raft-forwarded',
  /** Who sent a request that a node forwards. */
  caller: 'raft-caller',
  /** The node that forwards a request has checked it against the role of its client. Those of 0.2.0 do not send it. */
  roleChecked: 'raft-role-checked',
  /** The cluster, id and incarnation of the node that responds. A forwarded request names its cluster, too. */
  clusterId: 'raft-cluster-id',
  nodeId: 'raft-node-id',
  incarnation: 'raft-incarnation',
  /** The highest level that the program of the node knows. */
  levelMax: 'raft-level-max',
  /** Between nodes: the sender, and what is on its disk (`Hello` in JSON). */
  hello: 'raft-hello',
  /** Why a node ignores the sender (`Problem`). */
  refused: 'raft-refused',
  /** Only nodes of the first release send it, with every request and response. They cannot work with later ones. */
  firstRelease: 'raft-run',
} as const;
