import { assert } from '../../lib/assert.ts';
import { createPrng } from '../../lib/prng.ts';
import { INDEX_ZERO, type LogIndex } from '../model/brands.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { LoggedConfiguration } from './configuration.ts';
import type { HardState } from './effects.ts';
import { createLog, lastTerm, type TermRun } from './log.ts';
import { type CoreOptions, type CoreState, isMember, resetElectionTimer } from './state.ts';

/** The durable state that a core starts from. */
export interface CoreRestored {
  readonly hardState: HardState;
  readonly lastIndex: LogIndex;
  /** In log order. The first one begins with the last index before the log; 0 with term 0 if the log is complete. */
  readonly termRuns: readonly TermRun[];
  /** Entries up to this index are known to be committed. */
  readonly commitIndex: LogIndex;
  /** The configurations in the newest snapshot and in the log, in log order. */
  readonly configurations: readonly LoggedConfiguration[];
  readonly snapshot: SnapshotInfo | null;
  /**
   * The data may be an old copy. The node neither votes nor campaigns until a majority, including itself, has compared
   * the data with what it remembers (`compared`). False by default.
   */
  readonly isUnproven?: boolean;
  /** How often the node has started with this data, including this time. 1 by default. */
  readonly startCount?: number;
}

/** Creates the core of a node that starts: a follower without a leader (§5.2). */
export function createCore(options: CoreOptions, restored: CoreRestored): CoreState {
  assert(options.electionTimeoutMsMin <= options.electionTimeoutMsMax, 'The election timeout range is empty');
  assert(
    options.heartbeatMs < options.electionTimeoutMsMin,
    'Heartbeats must be more frequent than elections',
  );
  assert(restored.commitIndex <= restored.lastIndex, 'Committed entries are missing from the log');
  const prng = createPrng(`${options.id}/${options.seed}`);
  const log = createLog(restored.lastIndex, restored.termRuns);
  assert(
    restored.hardState.currentTerm >= lastTerm(log),
    'The log contains entries of a later term than currentTerm',
  );
  const initial = { index: INDEX_ZERO, configuration: options.configuration };
  const logged = [initial, ...restored.configurations];
  const committed = logged.findLastIndex(({ index }) => index <= restored.commitIndex);
  const state: CoreState = {
    options,
    prng,
    configuration: restored.configurations.at(-1)?.configuration ?? options.configuration,
    configurations: [logged[committed] ?? initial, ...logged.slice(committed + 1)],
    hasBeenMember: false,
    removalReportedMs: null,
    blocksCandidate: false,
    outdatedBy: undefined,
    ...restored.hardState,
    log,
    startTerm: restored.hardState.currentTerm,
    lastSequence: 0,
    pendingPersists: [],
    durableIndex: restored.lastIndex,
    durableTerm: restored.hardState.currentTerm,
    isFirstStart: (restored.startCount ?? 1) === 1,
    provenBy: restored.isUnproven === true ? new Map() : null,
    role: 'follower',
    leaderId: null,
    commitIndex: restored.commitIndex,
    leaderCommit: INDEX_ZERO,
    reportedCommitIndex: INDEX_ZERO,
    unapplied: 0,
    spareBytes: Number.POSITIVE_INFINITY,
    wallMs: 0,
    snapshot: restored.snapshot,
    nowMs: 0,
    electionDeadlineMs: 0,
    leaderContactMs: null,
    lastLeaderMs: 0,
    nextRequestId: options.firstRequestId,
    ballot: null,
    peers: new Map(),
    quorumGraceUntilMs: 0,
    termStartIndex: INDEX_ZERO,
    proposals: [],
    pendingProposalBytes: 0,
    waitingReads: [],
    readRound: null,
    change: null,
    transfer: null,
    heldProposals: [],
    heldProposalBytes: 0,
  };
  state.hasBeenMember = logged.some(({ configuration }) => isMember(state, configuration));
  resetElectionTimer(state);
  return state;
}
