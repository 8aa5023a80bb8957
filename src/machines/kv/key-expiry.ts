// Expires the keys that have a deadline (docs/internals/decisions/0023-leases.md). Only the leader reads a clock for
// that, and it proposes each expiry as a log entry.

import { concatBytes, encodeUtf8 } from '../../lib/bytes.ts';
import { MinHeap } from '../../lib/min-heap.ts';
import type { MachineHost } from '../../raft/machine-service.ts';
import type { Term } from '../../raft/model/brands.ts';
import { parseKvCommand, startsLikePut } from './kv-command.ts';
import type { KvMachine } from './kv-machine.ts';
import type { Deadline, KvItem } from './kv-snapshot.ts';
import { encodeKvRequest } from './protocol.ts';

const TICK_MS = 50;

/** A new leader looks at this many items at each tick, so that a large store does not delay its heartbeats. */
const ADOPTED_PER_TICK_MAX = 100_000;

/** The timers of rewritten and deleted keys are dropped when they outnumber the others by more than this. */
const SWEEP_THRESHOLD = 1_000;

/** Up to this many writes that are due together expire in an entry each, which a watch of single changes can report. */
const SEPARATE_WRITES_MAX = 200;

/** Limits of one entry and of all that are proposed together, in characters of keys, plus `KEY_WEIGHT` for each. */
const ENTRY_WEIGHT_MAX = 64 * 1024;
const ROUND_WEIGHT_MAX = 32 * ENTRY_WEIGHT_MAX;
const KEY_WEIGHT = 64;

export interface KeyExpiryDeps extends Pick<MachineHost, 'clock' | 'quorumClock' | 'propose' | 'getLastApplied'> {
  readonly core: Pick<MachineHost['core'], 'role' | 'currentTerm' | 'termStartIndex'>;
  readonly machine: Pick<KvMachine, 'items' | 'deadlineCount'>;
}

/** `index` is the entry that set the key's deadline. */
interface Timer {
  readonly dueMs: number;
  readonly index: number;
  readonly key: string;
}

/** Adds `startMs` to a command that sets a TTL. It replaces a caller's own, because the last field of a name counts. */
export function addTtlStart(command: Uint8Array, getStartMs: () => number): Uint8Array {
  if (startsLikePut(command)) return command;
  const bytes = Buffer.from(command.buffer, command.byteOffset, command.length);
  const parsed = bytes.includes('"ttlMs"') ? parseKvCommand(command) : undefined;
  if (!parsed?.ok || (parsed.command.op !== 'txn' && parsed.command.op !== 'increment')) return command;
  return concatBytes([command.subarray(0, bytes.lastIndexOf('}')), encodeUtf8(`,"startMs":${getStartMs()}}`)]);
}

/** Times the deadlines during one term of this node's leadership. */
export class KeyExpiry {
  readonly #deps: KeyExpiryDeps;
  readonly #term: Term;
  /** Due on this node's monotonic clock, when the full TTL has passed since it wrote the key or took office. */
  readonly #ttlTimers = new MinHeap(isBefore);
  /** Due by the wall clocks of a majority. Only for deadlines that this leader has not computed itself. */
  readonly #wallTimers = new MinHeap(isBefore);
  readonly #tookOfficeAtMs: number;
  readonly #unadoptedItems: KvItem[];
  /** The last entry that set a deadline, so that all its keys are due together. */
  #lastWrite = { index: 0, appliedAtMs: 0 };
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: KeyExpiryDeps) {
    this.#deps = deps;
    this.#term = deps.core.currentTerm;
    this.#tookOfficeAtMs = deps.clock.nowMs();
    this.#unadoptedItems = deps.machine.deadlineCount > 0 ? [...deps.machine.items.values()] : [];
    this.#scheduleTick();
  }

  get isActive(): boolean {
    const { role, currentTerm } = this.#deps.core;
    return role === 'leader' && currentTerm === this.#term && !this.#isStopped;
  }

  /** Takes a deadline that the entry being applied has set. */
  track(key: string, deadline: Deadline, isAbsolute: boolean): void {
    const { index } = deadline;
    if (index !== this.#lastWrite.index) this.#lastWrite = { index, appliedAtMs: this.#deps.clock.nowMs() };
    this.#addTimers(key, deadline, this.#lastWrite.appliedAtMs, isAbsolute || index < this.#deps.core.termStartIndex);
    this.#scheduleTick();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #addTimers(key: string, { atMs, ttlMs, index }: Deadline, startMs: number, usesWallClocks: boolean): void {
    if (ttlMs !== undefined) this.#ttlTimers.push({ dueMs: startMs + ttlMs, index, key });
    if (usesWallClocks) this.#wallTimers.push({ dueMs: atMs, index, key });
  }

  #scheduleTick(): void {
    const hasWork = this.#unadoptedItems.length + this.#ttlTimers.size + this.#wallTimers.size > 0;
    if (hasWork && this.isActive) this.#cancelTimer ??= this.#deps.clock.after(TICK_MS, () => void this.#tick());
  }

  async #tick(): Promise<void> {
    if (!this.isActive) return;
    for (const { key, deadline } of this.#unadoptedItems.splice(-ADOPTED_PER_TICK_MAX))
      if (deadline) this.#addTimers(key, deadline, this.#tookOfficeAtMs, true);
    for (const timers of [this.#ttlTimers, this.#wallTimers])
      if (timers.size > 2 * this.#deps.machine.deadlineCount + SWEEP_THRESHOLD) timers.retain(this.#isCurrent);
    // The keys of one transaction expire together, so all must be known first.
    if (this.#unadoptedItems.length === 0)
      await Promise.all(groupIntoEntries(this.#takeDueWrites()).map((timers) => this.#proposeExpiry(timers)));
    this.#cancelTimer = undefined;
    this.#scheduleTick();
  }

  readonly #isCurrent = ({ key, index }: Timer): boolean =>
    this.#deps.machine.items.get(key)?.deadline?.index === index;

  /** Removes the due timers, and returns the current ones, grouped by the entry that set their deadlines. */
  #takeDueWrites(): readonly (readonly Timer[])[] {
    const { clock, quorumClock } = this.#deps;
    const writes = new Map<number, Map<string, Timer>>();
    let weight = 0;
    const takeFrom = (timers: MinHeap<Timer>, nowMs: number) => {
      for (let timer = timers.first; timer !== undefined && timer.dueMs <= nowMs; timer = timers.first) {
        if (weight >= ROUND_WEIGHT_MAX && !writes.has(timer.index)) return;
        timers.removeFirst();
        weight += weigh(timer);
        if (this.#isCurrent(timer))
          writes.set(timer.index, (writes.get(timer.index) ?? new Map()).set(timer.key, timer));
      }
    };
    if (this.#wallTimers.size > 0) takeFrom(this.#wallTimers, quorumClock.getPassedMs());
    takeFrom(this.#ttlTimers, clock.nowMs());
    return [...writes.values()].map((timers) => [...timers.values()]);
  }

  async #proposeExpiry(timers: readonly Timer[]): Promise<void> {
    const { propose, getLastApplied } = this.#deps;
    const keys = timers.map(({ key }) => key);
    await propose(encodeKvRequest({ op: 'expireKeys', keys, through: getLastApplied() })).catch(() => {
      for (const timer of timers) this.#ttlTimers.push({ ...timer, dueMs: Number.NEGATIVE_INFINITY });
    });
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.dueMs === b.dueMs ? a.index < b.index : a.dueMs < b.dueMs;
}

function weigh({ key }: Timer): number {
  return key.length + KEY_WEIGHT;
}

/** Never splits a write. Its keys fit into one entry, because its own command did. */
function groupIntoEntries(writes: readonly (readonly Timer[])[]): readonly (readonly Timer[])[] {
  if (writes.length <= SEPARATE_WRITES_MAX) return writes;
  const entries: Timer[][] = [];
  let entryWeight = Number.POSITIVE_INFINITY;
  for (const timers of writes) {
    const weight = timers.reduce((sum, timer) => sum + weigh(timer), 0);
    if (entryWeight + weight > ENTRY_WEIGHT_MAX) {
      entries.push([]);
      entryWeight = 0;
    }
    entries.at(-1)?.push(...timers);
    entryWeight += weight;
  }
  return entries;
}
