/** The HTTP paths that a node serves. The first five are compatible with peterbourgon/raft. */
export const PATHS = {
  id: '/raft/id',
  requestVote: '/raft/requestvote',
  appendEntries: '/raft/appendentries',
  command: '/raft/command',
  setConfiguration: '/raft/setconfiguration',
  greeting: '/raft/greeting',
  preVote: '/raft/prevote',
  /** A command with session headers, which is applied at most once. */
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
  /** Reserves the right to stop a node. */
  reserve: '/raft/reserve',
  readIndex: '/raft/readindex',
  watch: '/raft/watch',
  status: '/raft/status',
  stats: '/raft/stats',
  /** Another member's stats, fetched through this node. */
  peer: '/raft/peer',
  metrics: '/metrics',
  live: '/livez',
  ready: '/readyz',
  description: '/openapi.json',
  /** The prefix of `/kv/KEY`, the items of the key-value store. */
  items: '/kv/',
} as const;

/** The target of the CONNECT request that opens a stream between nodes. HTTP requires the form `host:port`. */
export const STREAM_TARGET = 'raft-stream:2';

export const HEADERS = {
  /** Index and term of a command's log entry, in the response to `POST /raft/command`. */
  index: 'raft-index',
  term: 'raft-term',
  /** This header and the next accompany the response to `GET /raft/log`: see `LogPage`. */
  commitIndex: 'raft-commit-index',
  stateHash: 'raft-state-hash',
  /** This header and the next three give a command's position in its session (`SessionPlace`). */
  session: 'raft-session',
  sequence: 'raft-sequence',
  acknowledged: 'raft-acknowledged',
  sessionOpened: 'raft-session-opened',
  /** Marks a request that a follower has forwarded, so that it is not forwarded again. */
  forwarded: 'raft-forwarded',
  /** The name of the original client of a forwarded request. */
  caller: 'raft-caller',
  /**
   * Shows that the forwarding node has checked the request against its client's role. Version 0.2.0 does not send it.
   */
  roleChecked: 'raft-role-checked',
  /** This header and the next two identify the responding node. A forwarded request also carries its cluster id. */
  clusterId: 'raft-cluster-id',
  nodeId: 'raft-node-id',
  incarnation: 'raft-incarnation',
  /** The highest cluster feature level that the node's version supports. */
  levelMax: 'raft-level-max',
  /** The handshake header between nodes: the sender's identity and the state of its data (`Hello` as JSON). */
  hello: 'raft-hello',
  /** Why a node rejects the sender's messages (`AdmissionProblem`). */
  refused: 'raft-refused',
  /**
   * Identifies a node with data format 1, which cannot work with later versions. Only such nodes send it, with every
   * request and response.
   */
  firstRelease: 'raft-run',
} as const;
