import { SECOND_MS } from '../../../lib/time.ts';
import type { CoreEvent, Persist } from '../../core/effects.ts';
import type { CoreState, PeerProgress } from '../../core/state.ts';
import type { LogIndex, NodeId } from '../../model/brands.ts';
import type { Clock, Hello } from '../../ports.ts';
import type {
  DiskStats,
  PeerStats,
  ProcessStats,
  ProcessUsage,
  RecentWrites,
  ServiceStats,
} from '../../stats.ts';
import { EventHistory } from './event-history.ts';
import { HISTORY_SECONDS, Histogram, RECENT_SECONDS } from './histogram.ts';
import { PeerStarts } from './peer-starts.ts';

/** The number of log positions that are kept to date the entries that a peer lacks: one for each second with writes. */
const LOG_ENDS_MAX = 3_600;

/** The maximum number of pending requests whose round trip is measured. */
const SENT_MAX = 1_024;

/** A write of the hard state takes three syncs, and counts as one of them. Without a leader there are no other writes. */
const HARD_STATE_SYNCS = 3;

/** The totals at the end of a second. */
interface SecondTotals {
  readonly commands: number;
  readonly refused: number;
  readonly cpuMs: number;
  readonly written: RecentWrites;
}

interface Contact {
  readonly roundTrips: Histogram;
  lastMs: number;
}

/**
 * Measures one node. The other parts of the server report what they do. It has no timer of its own, and its memory is
 * bounded.
 */
export class Recorder {
  readonly #clock: Clock;
  readonly #usage: () => ProcessUsage | null;
  readonly #startedMs: number;
  readonly #events: EventHistory;
  readonly #latencies = {
    disk: new Histogram(),
    commit: new Histogram(),
    apply: new Histogram(),
    loopDelay: new Histogram(),
  };
  readonly #totals = {
    commands: 0,
    refused: 0,
    applied: 0,
    appliedBytes: 0,
    elections: 0,
    leaderChanges: 0,
  };
  /** What was written to the log since the start. */
  readonly #written = { count: 0, entries: 0, bytes: 0 };
  readonly #contacts = new Map<NodeId, Contact>();
  readonly #starts = new Map<NodeId, PeerStarts>();
  /** When each unanswered request was sent, by request id. */
  readonly #sentMs = new Map<number, number>();
  /** Oldest first. */
  readonly #seconds: SecondTotals[] = [];
  /** The last index of the log, for each second in which it changed. */
  readonly #logEnds: { readonly atMs: number; readonly lastIndex: LogIndex }[] = [];
  #secondMs: number;
  #leaderSinceMs: number | null = null;
  #writingSinceMs: number | null = null;
  #writtenMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, usage: () => ProcessUsage | null) {
    this.#clock = clock;
    this.#usage = usage;
    this.#startedMs = clock.nowMs();
    this.#secondMs = this.#startedMs;
    this.#events = new EventHistory(clock);
  }

  /** Called on each tick of the driver. The tick was `lateMs` late, and the log ends at `lastIndex`. */
  ticked(lateMs: number, lastIndex: LogIndex): void {
    this.#latencies.loopDelay.record(Math.max(0, lateMs));
    this.#events.took('process', lateMs);
    const seconds = Math.floor((this.#clock.nowMs() - this.#secondMs) / SECOND_MS);
    if (seconds === 0) return;
    this.#secondMs += seconds * SECOND_MS;
    // After a pause of the process, add the seconds that were missed.
    for (let i = Math.min(seconds, HISTORY_SECONDS + 1); i > 0; i--) this.#endSecond();
    if (this.#logEnds.at(-1)?.lastIndex === lastIndex) return;
    this.#logEnds.push({ atMs: this.#clock.nowMs(), lastIndex });
    if (this.#logEnds.length > LOG_ENDS_MAX) this.#logEnds.shift();
  }

  /** The time since the disk last wrote; 0 while it writes. */
  get diskIdleForMs(): number {
    return this.#writingSinceMs === null ? this.#clock.nowMs() - this.#writtenMs : 0;
  }

  writeBegan(): void {
    this.#writingSinceMs = this.#clock.nowMs();
  }

  writeEnded({ hardState, entries }: Pick<Persist, 'hardState' | 'entries'>): void {
    const tookMs = this.#writingForMs();
    this.#writingSinceMs = null;
    this.#writtenMs = this.#clock.nowMs();
    this.#latencies.disk.record(hardState === undefined ? tookMs : tookMs / HARD_STATE_SYNCS);
    if (entries.length > 0) {
      this.#written.count++;
      this.#written.entries += entries.length;
      for (const { command } of entries) this.#written.bytes += command.length;
    }
    this.#events.took('disk', tookMs);
  }

  /** A client's command was committed after `tookMs`. */
  committed(tookMs: number): void {
    this.#latencies.commit.record(tookMs);
  }

  /** A client's command was applied `tookMs` after it was committed. */
  answered(tookMs: number): void {
    this.#latencies.apply.record(tookMs);
    this.#totals.commands++;
  }

  /** A request was refused because too many were waiting. */
  refused(): void {
    this.#totals.refused++;
  }

  applied(bytes: number): void {
    this.#totals.applied++;
    this.#totals.appliedBytes += bytes;
  }

  sent(requestId: number): void {
    // Requests that never get a response must not accumulate.
    if (this.#sentMs.size >= SENT_MAX) this.#sentMs.clear();
    this.#sentMs.set(requestId, this.#clock.nowMs());
  }

  lost(requestId: number): void {
    this.#sentMs.delete(requestId);
  }

  /** A peer sent a request, or the response to `requestId`. */
  heard(peer: NodeId, requestId?: number): void {
    const nowMs = this.#clock.nowMs();
    const contact = this.#contacts.get(peer) ?? { roundTrips: new Histogram(), lastMs: nowMs };
    this.#contacts.set(peer, contact);
    contact.lastMs = nowMs;
    const sentMs = requestId === undefined ? undefined : this.#sentMs.get(requestId);
    if (requestId === undefined || sentMs === undefined) return;
    this.#sentMs.delete(requestId);
    contact.roundTrips.record(nowMs - sentMs);
  }

  /** A peer introduced itself, as it does with each message. */
  greeted(hello: Hello): void {
    const starts = this.#starts.get(hello.id);
    const nowMs = this.#clock.nowMs();
    if (starts === undefined) this.#starts.set(hello.id, new PeerStarts(hello, nowMs));
    else starts.heard(hello, nowMs);
  }

  happened(event: CoreEvent): void {
    this.#events.happened(event);
    if (event.type === 'role' && event.role === 'candidate') this.#totals.elections++;
    if (event.type === 'leader') {
      this.#totals.leaderChanges++;
      this.#leaderSinceMs = this.#clock.nowMs();
    }
    if (event.type === 'configuration') {
      const members = new Set(event.members.map(({ id }) => id));
      for (const peers of [this.#contacts, this.#starts])
        for (const peer of peers.keys()) if (!members.has(peer)) peers.delete(peer);
    }
  }

  report(
    core: CoreState,
    lastApplied: LogIndex,
    disk: DiskStats,
  ): Omit<ServiceStats, 'differences' | 'watches' | 'state'> {
    const nowMs = this.#clock.nowMs();
    const { commit, apply, loopDelay } = this.#latencies;
    const hasLeader = core.leaderId !== null && this.#leaderSinceMs !== null;
    return {
      atMs: this.#clock.wallMs(),
      uptimeMs: nowMs - this.#startedMs,
      leaderForMs: hasLeader ? nowMs - (this.#leaderSinceMs ?? nowMs) : null,
      totals: { ...this.#totals },
      latencies: {
        disk: this.#latencies.disk.latency(),
        commit: commit.latency(),
        apply: apply.latency(),
        loopDelay: loopDelay.latency(),
      },
      queues: {
        proposals: core.proposals.length + core.heldProposals.length,
        reads: core.waitingReads.length + (core.readRound?.readIds.length ?? 0),
        applies: core.commitIndex - lastApplied,
        refused: this.#totals.refused - (this.#recentBeginning()?.refused ?? 0),
      },
      writingForMs: this.#writingForMs(),
      writes: this.#recentWrites(),
      peers: this.#peers(core),
      history: {
        commandsPerSecond: this.#seconds
          .slice(1)
          .map(({ commands }, i) => commands - (this.#seconds[i]?.commands ?? 0)),
        commitP99Ms: commit.p99Ms(),
      },
      disk,
      process: this.#process(),
      events: this.#events.list(),
    };
  }

  #endSecond(): void {
    for (const histogram of Object.values(this.#latencies)) histogram.endSecond();
    for (const { roundTrips } of this.#contacts.values()) roundTrips.endSecond();
    const { commands, refused } = this.#totals;
    this.#seconds.push({
      commands,
      refused,
      cpuMs: this.#usage()?.cpuMs ?? 0,
      written: { ...this.#written },
    });
    if (this.#seconds.length > HISTORY_SECONDS + 1) this.#seconds.shift();
  }

  #writingForMs(): number {
    return this.#writingSinceMs === null ? 0 : this.#clock.nowMs() - this.#writingSinceMs;
  }

  #peers(core: CoreState): readonly PeerStats[] {
    const nowMs = this.#clock.nowMs();
    return [...this.#contacts].map(([id, { lastMs, roundTrips }]) => {
      const restarts = this.#starts.get(id)?.report(nowMs);
      return {
        id,
        lastContactMs: nowMs - lastMs,
        roundTrip: roundTrips.recent(),
        lagMs: this.#ageOfNext(core.peers.get(id)?.matchIndex, core.log.lastIndex),
        snapshotBytes: snapshotBytesOf(core.peers.get(id)),
        ...(restarts === undefined ? {} : { restarts }),
      };
    });
  }

  /**
   * The age in milliseconds of the first entry that the peer lacks. 0 if it is younger than a second or the peer lacks
   * none; null if that is not known.
   */
  #ageOfNext(matchIndex: LogIndex | undefined, lastIndex: LogIndex): number | null {
    // A new leader does not know yet which entries the others have.
    if (matchIndex === undefined || matchIndex === 0) return null;
    const written =
      matchIndex === lastIndex ? undefined : this.#logEnds.find((end) => end.lastIndex > matchIndex);
    return written === undefined ? 0 : this.#clock.nowMs() - written.atMs;
  }

  #recentWrites(): RecentWrites {
    const { count, entries, bytes } = this.#written;
    const before = this.#seconds.at(-RECENT_SECONDS - 1)?.written ?? { count: 0, entries: 0, bytes: 0 };
    return { count: count - before.count, entries: entries - before.entries, bytes: bytes - before.bytes };
  }

  #recentBeginning(): SecondTotals | undefined {
    return this.#seconds.slice(-RECENT_SECONDS - 1)[0];
  }

  #process(): ProcessStats | null {
    const usage = this.#usage();
    if (usage === null) return null;
    const before = this.#recentBeginning();
    const seconds = Math.min(RECENT_SECONDS, this.#seconds.length - 1);
    const elapsedMs = seconds * SECOND_MS + (this.#clock.nowMs() - this.#secondMs);
    const cpu = before === undefined ? 0 : (usage.cpuMs - before.cpuMs) / elapsedMs;
    return { ...usage, cpu };
  }
}

function snapshotBytesOf(progress: PeerProgress | undefined): number | null {
  const snapshot = progress?.snapshot ?? null;
  return snapshot === null || (progress?.matchIndex ?? 0) >= snapshot.index ? null : snapshot.receivedBytes;
}
