/** The HTTP paths that a node serves. The first five are compatible with peterbourgon/raft. */
export const PATHS = {
  id: '/raft/id',
  requestVote: '/raft/requestvote',
  appendEntries: '/raft/appendentries',
  command: '/raft/command',
  setConfiguration: '/raft/setconfiguration',
  /** Nodes exchange their identities (`HEADERS.hello`) here, without a Raft message. */
  greeting: '/raft/greeting',
  preVote: '/raft/prevote',
  /** A command with session headers, which is applied at most once. */
  sessionCommand: '/raft/sessioncommand',
  installSnapshot: '/raft/installsnapshot',
  timeoutNow: '/raft/timeoutnow',
  configuration: '/raft/configuration',
  transfer: '/raft/transfer',
  /** Finishes a rolling upgrade. */
  upgrade: '/raft/upgrade',
  /** Accepts a stream of commands, one per line. */
  commands: '/raft/commands',
  query: '/raft/query',
  /** Both batch paths take several independent calls in one request, and return an outcome for each call. */
  commandBatch: '/raft/batch/commands',
  queryBatch: '/raft/batch/queries',
  /** A follower forwards the commands of several clients here. */
  forwardedBatch: '/raft/batch/forwarded',
  snapshot: '/raft/snapshot',
  log: '/raft/log',
  /** Both serve what a member has on its disk, committed or not. */
  storedLog: '/raft/stored/log',
  storedSnapshot: '/raft/stored/snapshot',
  /** Reserves the right to stop a node, so that concurrent operators do not break the quorum. */
  reserve: '/raft/reserve',
  readIndex: '/raft/readindex',
  /** The lines of a node's own deny file, for the other members. */
  denyList: '/raft/denylist',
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
  /** A key's deadline as Unix time in milliseconds, in the response to `GET /kv/KEY`. */
  expiresAt: 'raft-expires-at-ms',
  /** This and the next header are in the response to `GET /raft/log`. See `LogPage`. */
  commitIndex: 'raft-commit-index',
  stateHash: 'raft-state-hash',
  valueHash: 'raft-value-hash',
  /** `StoredLogView` as JSON, with the member's ID and incarnation. */
  logView: 'raft-log-view',
  /** This and the next three headers identify a command within its client session, to deduplicate retries. */
  session: 'raft-session',
  sequence: 'raft-sequence',
  acknowledged: 'raft-acknowledged',
  sessionOpened: 'raft-session-opened',
  /** A random ID of the client, by which its reads take turns with those of others. Forwarding keeps it. */
  client: 'raft-client',
  /** How long the caller of a read will wait, in whole milliseconds. */
  timeout: 'raft-timeout-ms',
  /** Marks a request that a follower has forwarded, so that it is not forwarded again. */
  forwarded: 'raft-forwarded',
  /** The name of the original client of a forwarded request. */
  caller: 'raft-caller',
  /** With `nodeId` and `incarnation`, identifies the responding node. Also sent with a forwarded request. */
  clusterId: 'raft-cluster-id',
  nodeId: 'raft-node-id',
  /** The random id of the node's data directory. */
  incarnation: 'raft-incarnation',
  /** What an empty node offers for a bootstrap. */
  bootstrapOffer: 'raft-bootstrap-offer',
  /** The tokens with which an initial member's cluster was bootstrapped, if they are not the cluster id. */
  bootstrapRoster: 'raft-bootstrap-roster',
  /** The highest cluster feature level (set of enabled features) that the node's release supports. */
  levelMax: 'raft-level-max',
  /** The version of raft that the node runs. */
  version: 'raft-version',
  /** The handshake header between nodes: the sender's identity and the state of its data (`Hello` as JSON). */
  hello: 'raft-hello',
  /** A node's wall clock as Unix time in milliseconds, in its answer to a peer. */
  wallClock: 'raft-wall-ms',
  /** Why a node rejects the sender's messages (`AdmissionProblem`). */
  refused: 'raft-refused',
} as const;
