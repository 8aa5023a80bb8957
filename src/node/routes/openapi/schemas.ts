import type { NodeProbeFailure, NodeProbeResult } from '../../../client/protocol/peer-answer.ts';
import type {
  CommandLine,
  MemberStatus,
  NodeReport,
  NodeStatus,
  WatchLine,
} from '../../../client/protocol/schema.ts';
import type { Denial } from '../../../lib/denial.ts';
import type { ErrorBody } from '../../../net/http/error-body.ts';
import type { LockState } from '../../../raft/model/lock.ts';
import type {
  ReservationRequest,
  ReservationResult,
  TransferResult,
  UpgradeResult,
} from '../../../raft/service.ts';
import type {
  Latency,
  LinkStats,
  PeerStats,
  RecentLatency,
  ServiceEvent,
  ServiceStats,
} from '../../../raft/stats.ts';
import { about, choice, flag, integer, list, nullable, number, object, optional, string } from './schema.ts';

/** The id of a node. Many are above 2^53, so it is not a number. */
const id = about('An integer up to 2^64-1 in decimal.', string);

const lockState = object<LockState>({
  name: string,
  slots: integer,
  holders: list(object({ owner: string, lease: integer, slot: integer, token: integer, sinceMs: integer })),
  waiting: integer,
});

const denial = about(
  'Why TLS, a certificate or a token was not accepted.',
  object<Denial>({
    cause: about('Later versions may have other causes.', string),
    limitMs: optional(about('When the validity ends or begins, in milliseconds since 1970.', integer)),
  }),
);

const error = object<ErrorBody['error']>({
  code: about('Stable, unlike the message. Later versions may have other codes.', string),
  message: string,
  suggestions: about('What to do next, one line each.', list(string)),
  leader: optional(about('Missing if no leader is known.', object({ id, url: optional(string) }))),
  denial: optional(denial),
});

export const errorBody = object<ErrorBody>({ error });

const member = object<MemberStatus>({
  id,
  url: nullable(string),
  part: choice('voter', 'learner', 'joining', 'leaving'),
  isHeard: about('Null on all nodes but the leader.', nullable(flag)),
  matchIndex: about('Null on all nodes but the leader.', nullable(integer)),
  incarnation: nullable(string),
  dialect: optional(choice('extended')),
  mayBeOriginal: optional(flag),
});

export const nodeStatus = object<NodeStatus>({
  id,
  name: string,
  clusterId: string,
  incarnation: string,
  version: string,
  pid: integer,
  role: choice('follower', 'pre-candidate', 'candidate', 'leader'),
  term: integer,
  votedFor: nullable(id),
  leaderId: nullable(id),
  leaderUrl: nullable(string),
  lastIndex: integer,
  commitIndex: integer,
  lastApplied: integer,
  logTimeMs: optional(integer),
  machine: string,
  isOutdated: flag,
  outdatedBy: optional(id),
  level: optional(integer),
  levelMax: optional(integer),
  members: list(member),
  configuration: object({
    index: integer,
    phase: choice('stable', 'adjusting', 'catching-up', 'joint', 'new'),
    waitsFor: list(id),
  }),
});

const recentLatency = object<RecentLatency>({
  count: integer,
  p50Ms: nullable(number),
  p99Ms: nullable(number),
  maxMs: nullable(number),
});

const latency = object<Latency>({
  count: integer,
  sumMs: number,
  buckets: list(integer),
  recent: recentLatency,
});

const peerStats = object<PeerStats>({
  id: string,
  lastContactMs: number,
  roundTrip: recentLatency,
  lagMs: nullable(number),
  snapshotBytes: nullable(integer),
  restarts: optional(
    object({
      count: integer,
      withinMs: nullable(number),
      lastMs: nullable(number),
      lastAwayMs: optional(number),
    }),
  ),
});

const linkStats = object<LinkStats>({
  id: string,
  greetedForMs: number,
  reachedMs: nullable(number),
  acceptedMs: nullable(number),
});

const role = choice('follower', 'pre-candidate', 'candidate', 'leader');

const serviceEvent = object<ServiceEvent>({
  atMs: number,
  type: choice('started', 'role', 'leader', 'configuration', 'caughtUp', 'outdated', 'removed', 'slow'),
  role: optional(role),
  previous: optional(role),
  term: optional(integer),
  reason: optional(string),
  leaderId: optional(string),
  index: optional(integer),
  voters: optional(list(string)),
  oldVoters: optional(nullable(list(string))),
  learners: optional(list(string)),
  by: optional(string),
  what: optional(choice('disk', 'process')),
  tookMs: optional(number),
});

const serviceStats = object<ServiceStats>({
  atMs: number,
  uptimeMs: number,
  leaderForMs: nullable(number),
  totals: object({
    commands: integer,
    refused: integer,
    applied: integer,
    appliedBytes: integer,
    elections: integer,
    leaderChanges: integer,
  }),
  latencies: object({ disk: latency, commit: latency, apply: latency, loopDelay: latency }),
  queues: object({ proposals: integer, reads: integer, applies: integer, refused: integer }),
  writingForMs: number,
  writes: optional(object({ count: integer, entries: integer, bytes: integer })),
  peers: list(peerStats),
  links: optional(list(linkStats)),
  watches: optional(integer),
  leases: optional(integer),
  locks: optional(object({ count: integer, first: list(lockState) })),
  electionTimeoutMs: optional(number),
  differences: list(object({ id: string, after: integer, through: integer })),
  history: object({ commandsPerSecond: list(number), commitP99Ms: list(nullable(number)) }),
  disk: object({
    logBytes: integer,
    freeBytes: nullable(integer),
    isAlmostFull: flag,
    isLogLost: optional(flag),
    failure: optional(string),
  }),
  state: optional(object({ bytes: integer, bytesMax: integer })),
  process: nullable(object({ cpuMs: number, cpu: number, memoryBytes: integer })),
  events: list(serviceEvent),
});

export const nodeReport = object<NodeReport>({
  status: nodeStatus,
  stats: serviceStats,
  certificate: optional(object({ startsMs: integer, endsMs: integer })),
});

type SentAnswer = Exclude<NodeProbeResult, NodeProbeFailure> | Omit<NodeProbeFailure, 'error'>;

export const peerAnswer = object<SentAnswer>({
  type: about('`report`, or the kind of failure.', string),
  report: optional(nodeReport),
  reason: optional(string),
  denial: optional(denial),
});

/** A line of the answer to `POST /raft/commands`. */
export const commandLine = object<CommandLine | ErrorBody>({
  index: optional(integer),
  term: optional(integer),
  response: optional(string),
  responseBase64: optional(string),
  error: optional(error),
});

/** A line of `GET /raft/watch`. */
export const watchLine = object<WatchLine>({
  type: about('`put`, `delete`, `heartbeat` or `error`. Ignore lines with another type.', string),
  index: optional(integer),
  key: optional(string),
  value: optional(nullable(string)),
  more: optional(flag),
  leaderId: optional(nullable(id)),
  members: optional(list(string)),
  error: optional(error),
});

export const itemPage = object({
  items: list(object({ key: string, value: string, index: integer, lease: optional(integer) })),
  next: about('The address of the next page, if there is one.', nullable(string)),
});

export const written = object({ index: about('The index of the command in the log.', integer) });

const address = object({ id, url: string });

/** The body of `POST /raft/configuration`. */
export const membership = object({
  voters: list(address),
  learners: optional(list(address)),
  expect: optional(nullable(integer)),
  force: optional(flag),
  dryRun: optional(flag),
});

/** The body of `POST /raft/setconfiguration`. */
export const peers = object({ peers: list(address) });

export const transfer = object({ target: about('Null for the best candidate.', nullable(id)) });

export const transferred = object<TransferResult>({ leaderId: id });

export const reservation = object<ReservationRequest>({
  id,
  ttlMs: integer,
  owner: string,
  isShared: optional(flag),
});

export const reservationResult = object<ReservationResult>({
  index: about('Null if it is refused.', nullable(integer)),
  reserved: list(id),
  unready: list(id),
});

export const upgraded = object<UpgradeResult>({ level: integer, isRaised: flag });

/** By the names that generated clients give to their types. */
export const SCHEMAS = {
  ErrorBody: errorBody,
  ItemPage: itemPage,
  Written: written,
  NodeStatus: nodeStatus,
  Member: member,
  NodeReport: nodeReport,
  PeerAnswer: peerAnswer,
  CommandLine: commandLine,
  WatchLine: watchLine,
  Membership: membership,
  RecentLatency: recentLatency,
  Latency: latency,
  PeerStats: peerStats,
  LinkStats: linkStats,
  ServiceEvent: serviceEvent,
  ServiceStats: serviceStats,
};
