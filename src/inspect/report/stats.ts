import {
  STATS_CLIENTS_MAX,
  STATS_GROUPS_MAX,
  STATS_KEYS_MAX,
  STATS_LARGEST_MAX,
  STATS_NAMES_MAX,
  STATS_TERMS_MAX,
} from '../../lib/limits.ts';
import { isPreallocated } from '../../logfmt/damage.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';
import { formatPayloadPreview, type RowOptions, readSelectedItems } from '../entry/output-rows.ts';
import { decodeEntryPayload, getCommandSize, getPayloadKind, getStoredSize } from '../entry/payload.ts';
import { createLogSource } from '../source/create-source.ts';
import type { LogLocation, SegmentFile } from '../source/locate.ts';
import type { EntryWrites, LogEntry } from '../systems/foreign-entry.ts';
import { type HeavyHitter, HeavyHitters } from './heavy-hitters.ts';
import {
  addToBoundedTally,
  addToTally,
  getKeyPrefix,
  type PrefixOptions,
  sortTalliesByBytes,
  type Tallies,
  type Tally,
} from './tally.ts';

/**
 * Statistics of a log, as `raft log stats --json` prints them. Every uint64 is a decimal string. Byte counts include
 * the header of each frame (the record that stores an entry in a log file).
 */
export interface LogStats {
  /** The path of the log. */
  readonly log: string;
  readonly segments: number;
  readonly entries: number;
  readonly bytes: number;
  /** The number of damaged ranges, excluding preallocated zeros. */
  readonly problems: number;
  readonly first: StatsPosition | null;
  readonly last: StatsPosition | null;
  /** The first `STATS_TERMS_MAX` terms, in log order. */
  readonly terms: readonly TermStats[];
  /** The number of further terms that `terms` omits. */
  readonly termsLeftOut: number;
  /** The terms without entries, between the first and the last term. */
  readonly emptyTerms: readonly TermRange[];
  readonly kinds: readonly KindStats[];
  /** A histogram of command sizes, with power-of-two buckets. */
  readonly sizes: readonly SizeStats[];
  readonly largest: readonly LargeEntry[];
  /** Key-value commands, grouped by operation. */
  readonly operations: readonly GroupStats[];
  /** Key-value commands, grouped by key prefix. Prefixes beyond `STATS_GROUPS_MAX` form one group with a null name. */
  readonly prefixes: readonly PrefixStats[];
  /**
   * Commands, grouped by the client that sent them. Unknown clients have the name "". Clients beyond
   * `STATS_GROUPS_MAX` form one group with a null name.
   */
  readonly clients: readonly GroupStats[];
  /** The keys with the most bytes written. */
  readonly keys: readonly KeyStats[];
  /** The keys whose values grew most between their first and last write in the log. */
  readonly growingKeys: readonly KeyStats[];
  /** The maximum amount by which a key's byte count may be too low; 0 if the counts are exact. */
  readonly keyBytesMissedMax: number;
  /** The maximum amount by which a client's byte count within a prefix may be too low. */
  readonly prefixClientBytesMissedMax: number;
}

export interface StatsPosition {
  readonly index: string;
  readonly term: string;
}

export interface TermStats extends Tally {
  readonly term: string;
  readonly firstIndex: string;
  readonly lastIndex: string;
}

/** An inclusive range of terms. */
export interface TermRange {
  readonly from: string;
  readonly to: string;
}

export interface KindStats extends Tally {
  readonly kind: PayloadKind;
}

/** A histogram bucket: commands of `from` to `to` bytes, inclusive. */
export interface SizeStats extends Tally {
  readonly from: number;
  readonly to: number;
}

export interface LargeEntry {
  readonly index: string;
  readonly term: string;
  readonly kind: PayloadKind;
  /** The size of the command in bytes. */
  readonly size: number;
  readonly preview: string;
}

export interface GroupStats extends Tally {
  readonly name: string | null;
}

export interface PrefixStats extends GroupStats {
  /** The busiest clients of this prefix. */
  readonly clients: readonly GroupStats[];
}

export interface KeyStats extends Tally {
  readonly key: string;
  /** The sizes of the key's first and last value in the log; null if the log contains no value for it. */
  readonly firstValueBytes: number | null;
  readonly lastValueBytes: number | null;
}

/** Computes the statistics of a log or a selection, in one pass and bounded memory. */
export async function computeLogStats(
  location: LogLocation,
  options: RowOptions & PrefixOptions = {},
): Promise<LogStats> {
  // Drop `secrets`, so that the reader masks nothing: only the largest entries are printed, and the collector masks
  // those.
  const { secrets: _, ...readOptions } = options;
  const collector = new StatsCollector(options);
  const decodeWrites = await createLogSource(location).createWriteDecoder();
  const items = readSelectedItems(location, { ...readOptions, marksOverwritten: false });
  for await (const { item, segment } of items) {
    if (item.type === 'entry') collector.add(item.frame, segment, decodeWrites(item.frame));
    else if (!isPreallocated(item.problem)) collector.problems++;
  }
  return collector.buildStats(location);
}

type CollectorOptions = PrefixOptions & Pick<RowOptions, 'secrets'>;

interface TermCount {
  readonly term: bigint;
  readonly firstIndex: bigint;
  lastIndex: bigint;
  entries: number;
  bytes: number;
}

class StatsCollector {
  problems = 0;
  readonly #kinds: Tallies<PayloadKind> = new Map();
  /** Keyed by the command size, rounded down to a power of two; 0 for empty commands. */
  readonly #sizes: Tallies<number> = new Map();
  readonly #operations: Tallies<string> = new Map();
  readonly #prefixes: Tallies<string | null> = new Map();
  readonly #clients: Tallies<string | null> = new Map();
  readonly #keys = new HeavyHitters(STATS_NAMES_MAX);
  /** Keyed by prefix and client, joined with a NUL character. */
  readonly #prefixClients = new HeavyHitters(STATS_NAMES_MAX);
  readonly #options: CollectorOptions;
  readonly #terms: TermCount[] = [];
  #termsLeftOut = 0;
  readonly #emptyTerms: TermRange[] = [];
  #currentTerm: TermCount | undefined;
  /** The largest entries, in descending order of size. */
  #largest: readonly LargeEntry[] = [];
  #entries = 0;
  #bytes = 0;
  #first: Position | undefined;
  #last: Position | undefined;

  constructor(options: CollectorOptions) {
    this.#options = options;
  }

  add(frame: LogEntry, segment: SegmentFile, { kind, client = '', changes }: EntryWrites): void {
    const { index, term } = frame;
    const size = getCommandSize(frame);
    const bytes = getStoredSize(frame);
    this.#entries++;
    this.#bytes += bytes;
    addToTally(this.#kinds, kind, bytes);
    addToTally(this.#sizes, size === 0 ? 0 : 2 ** Math.floor(Math.log2(size)), bytes);
    if (kind === 'command' || kind === 'session')
      addToBoundedTally(this.#clients, client, bytes, STATS_GROUPS_MAX);
    for (const { op, key, group, valueBytes, isRead } of changes) {
      if (op !== '') addToTally(this.#operations, op, bytes);
      if (key === '') continue;
      const prefix = this.#hasCustomPrefix || group === undefined ? getKeyPrefix(key, this.#options) : group;
      addToBoundedTally(this.#prefixes, prefix, bytes, STATS_GROUPS_MAX);
      if (client !== '') this.#prefixClients.add(`${prefix}\0${client}`, bytes);
      if (isRead !== true) this.#keys.add(key, bytes, valueBytes);
    }
    this.#countTerm(frame, bytes);
    this.#trackLargest(frame, segment);
    this.#last = { index, term };
    this.#first ??= this.#last;
  }

  buildStats(location: LogLocation): LogStats {
    const keys = this.#keys.list();
    const clientsByPrefix = this.#groupClientsByPrefix();
    return {
      log: location.path,
      segments: location.segments.length,
      entries: this.#entries,
      bytes: this.#bytes,
      problems: this.problems,
      first: toStatsPosition(this.#first),
      last: toStatsPosition(this.#last),
      terms: this.#terms.map(({ term, entries, bytes, firstIndex, lastIndex }) => ({
        term: String(term),
        entries,
        bytes,
        firstIndex: String(firstIndex),
        lastIndex: String(lastIndex),
      })),
      termsLeftOut: this.#termsLeftOut,
      emptyTerms: this.#emptyTerms,
      kinds: sortTalliesByBytes(this.#kinds).map(([kind, tally]) => ({ kind, ...tally })),
      sizes: [...this.#sizes]
        .sort(([a], [b]) => a - b)
        .map(([from, tally]) => ({ from, to: Math.max(0, 2 * from - 1), ...tally })),
      largest: this.#largest,
      operations: sortTalliesByBytes(this.#operations).map(([name, tally]) => ({ name, ...tally })),
      prefixes: sortTalliesByBytes(this.#prefixes).map(([name, tally]) => ({
        name,
        ...tally,
        clients: clientsByPrefix.get(name) ?? [],
      })),
      clients: sortTalliesByBytes(this.#clients).map(([name, tally]) => ({ name, ...tally })),
      keys: keys.slice(0, STATS_KEYS_MAX).map(toKeyStats),
      growingKeys: keys
        .filter((key) => computeGrowth(key) > 0)
        .sort((a, b) => computeGrowth(b) - computeGrowth(a))
        .slice(0, STATS_KEYS_MAX)
        .map(toKeyStats),
      keyBytesMissedMax: this.#keys.undercountBytesMax,
      prefixClientBytesMissedMax: this.#prefixClients.undercountBytesMax,
    };
  }

  #groupClientsByPrefix(): ReadonlyMap<string | null, readonly GroupStats[]> {
    const clientsByPrefix = new Map<string, GroupStats[]>();
    for (const { name, entries, bytes } of this.#prefixClients.list()) {
      const separatorIndex = name.lastIndexOf('\0');
      const prefix = name.slice(0, separatorIndex);
      const clients = clientsByPrefix.get(prefix) ?? [];
      clientsByPrefix.set(prefix, clients);
      if (clients.length < STATS_CLIENTS_MAX)
        clients.push({ name: name.slice(separatorIndex + 1), entries, bytes });
    }
    return clientsByPrefix;
  }

  #countTerm({ term, index }: LogEntry, bytes: number): void {
    const current = this.#currentTerm;
    if (current?.term === term) {
      current.lastIndex = index;
      current.entries++;
      current.bytes += bytes;
      return;
    }
    if (current !== undefined && term > current.term + 1n && this.#emptyTerms.length < STATS_TERMS_MAX)
      this.#emptyTerms.push({ from: String(current.term + 1n), to: String(term - 1n) });
    this.#currentTerm = { term, firstIndex: index, lastIndex: index, entries: 1, bytes };
    if (this.#terms.length < STATS_TERMS_MAX) this.#terms.push(this.#currentTerm);
    else this.#termsLeftOut++;
  }

  get #hasCustomPrefix(): boolean {
    const { separators, depth } = this.#options;
    return separators !== undefined || depth !== undefined;
  }

  #trackLargest(frame: LogEntry, segment: SegmentFile): void {
    const smallest = this.#largest[STATS_LARGEST_MAX - 1];
    if (smallest !== undefined && getCommandSize(frame) <= smallest.size) return;
    const maskedFrame = this.#options.secrets?.maskEntry(frame, segment) ?? frame;
    this.#largest = [...this.#largest, toLargeEntry(maskedFrame)]
      .sort((a, b) => b.size - a.size)
      .slice(0, STATS_LARGEST_MAX);
  }
}

function computeGrowth({ firstValueBytes = 0, lastValueBytes = 0 }: HeavyHitter): number {
  return lastValueBytes - firstValueBytes;
}

function toKeyStats({ name, entries, bytes, firstValueBytes, lastValueBytes }: HeavyHitter): KeyStats {
  const valueSizes = { firstValueBytes: firstValueBytes ?? null, lastValueBytes: lastValueBytes ?? null };
  return { key: name, entries, bytes, ...valueSizes };
}

function toStatsPosition(position: Position | undefined): StatsPosition | null {
  return position === undefined ? null : { index: String(position.index), term: String(position.term) };
}

function toLargeEntry(frame: LogEntry): LargeEntry {
  const { index, term } = frame;
  const payload = decodeEntryPayload(frame);
  return {
    index: String(index),
    term: String(term),
    kind: getPayloadKind(payload),
    size: getCommandSize(frame),
    preview: formatPayloadPreview(payload),
  };
}
