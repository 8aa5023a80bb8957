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
import { decodeEntryPayload, getCommandSize, getPayloadKind, getStoredSize } from '../entry/payload.ts';
import { formatPayloadPreview, type RowOptions, readSelectedItems } from '../entry/rows.ts';
import type { LogLocation, SegmentFile } from '../source/locate.ts';
import { sourceOf } from '../source/source-of.ts';
import type { EntryWrites } from '../systems/entry-writes.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { type HeavyHitter, HeavyHitters } from './heavy-hitters.ts';
import {
  byBytes,
  count,
  countPrefix,
  type PrefixOptions,
  prefixOf,
  type Tallies,
  type Tally,
} from './tally.ts';

/**
 * Statistics of a log, as `raft log stats --json` prints them. Every uint64 is a decimal string; bytes are of frames.
 */
export interface LogStats {
  readonly log: string;
  readonly segments: number;
  readonly entries: number;
  readonly bytes: number;
  /** Damaged places, without preallocated zeros. */
  readonly problems: number;
  readonly first: StatsPosition | null;
  readonly last: StatsPosition | null;
  /** The first `STATS_TERMS_MAX` terms, in the order of the log. */
  readonly terms: readonly TermStats[];
  readonly termsLeftOut: number;
  /** Terms without an entry, between the first and the last one. */
  readonly emptyTerms: readonly TermRange[];
  readonly kinds: readonly KindStats[];
  /** Entries by the length of their commands, in powers of two. */
  readonly sizes: readonly SizeStats[];
  readonly largest: readonly LargeEntry[];
  /** Of key-value commands. */
  readonly operations: readonly GroupStats[];
  /** Of the keys in key-value commands. Prefixes beyond `STATS_GROUPS_MAX` are one group with the name null. */
  readonly prefixes: readonly PrefixStats[];
  /** Who sent the commands. Those that do not show it have the name "". Clients beyond `STATS_GROUPS_MAX` have the name null. */
  readonly clients: readonly GroupStats[];
  /** Those with the most bytes. */
  readonly keys: readonly KeyStats[];
  /** Those whose values have grown most, from the first to the last that the log has. */
  readonly growingKeys: readonly KeyStats[];
  /** So many bytes may be missing in the counts of each key. 0: they are exact. */
  readonly keyBytesMissedMax: number;
  /** The same of each client of a prefix. */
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

/** Both are included. */
export interface TermRange {
  readonly from: string;
  readonly to: string;
}

export interface KindStats extends Tally {
  readonly kind: PayloadKind;
}

/** Commands of at least `from` and at most `to` bytes. */
export interface SizeStats extends Tally {
  readonly from: number;
  readonly to: number;
}

export interface LargeEntry {
  readonly index: string;
  readonly term: string;
  readonly kind: PayloadKind;
  /** Bytes of the command. */
  readonly size: number;
  readonly preview: string;
}

export interface GroupStats extends Tally {
  readonly name: string | null;
}

export interface PrefixStats extends GroupStats {
  /** The busiest ones. */
  readonly clients: readonly GroupStats[];
}

export interface KeyStats extends Tally {
  readonly key: string;
  /** The length of the first and of the last value in the log; null if it has none. */
  readonly firstValueBytes: number | null;
  readonly lastValueBytes: number | null;
}

/** Counts a log, or a selection of it, in one pass and bounded memory. */
export async function statsOf(
  location: LogLocation,
  options: RowOptions & PrefixOptions = {},
): Promise<LogStats> {
  // Only the largest entries are shown, so only their secrets are masked.
  const { secrets: _, ...readOptions } = options;
  const counts = new Counts(options);
  const writesOf = await sourceOf(location).writes();
  const items = readSelectedItems(location, { ...readOptions, marksOverwritten: false });
  for await (const { item, segment } of items) {
    if (item.type === 'entry') counts.add(item.frame, segment, writesOf(item.frame));
    else if (!isPreallocated(item.problem)) counts.problems++;
  }
  return counts.stats(location);
}

type CountOptions = PrefixOptions & Pick<RowOptions, 'secrets'>;

interface TermCount {
  readonly term: bigint;
  readonly firstIndex: bigint;
  lastIndex: bigint;
  entries: number;
  bytes: number;
}

class Counts {
  problems = 0;
  readonly #kinds: Tallies<PayloadKind> = new Map();
  /** By the highest power of two that is not longer; 0 for no bytes. */
  readonly #sizes: Tallies<number> = new Map();
  readonly #operations: Tallies<string> = new Map();
  readonly #prefixes: Tallies<string | null> = new Map();
  readonly #clients: Tallies<string | null> = new Map();
  readonly #keys = new HeavyHitters(STATS_NAMES_MAX);
  /** By the prefix and the client, with a zero between them. */
  readonly #clientsOfPrefixes = new HeavyHitters(STATS_NAMES_MAX);
  readonly #options: CountOptions;
  readonly #terms: TermCount[] = [];
  #termsLeftOut = 0;
  readonly #emptyTerms: TermRange[] = [];
  #term: TermCount | undefined;
  /** The largest first. */
  #largest: readonly LargeEntry[] = [];
  #entries = 0;
  #bytes = 0;
  #first: Position | undefined;
  #last: Position | undefined;

  constructor(options: CountOptions) {
    this.#options = options;
  }

  add(frame: LogEntry, segment: SegmentFile, { kind, client = '', changes }: EntryWrites): void {
    const { index, term } = frame;
    const size = getCommandSize(frame);
    const bytes = getStoredSize(frame);
    this.#entries++;
    this.#bytes += bytes;
    count(this.#kinds, kind, bytes);
    count(this.#sizes, size === 0 ? 0 : 2 ** Math.floor(Math.log2(size)), bytes);
    if (kind === 'command' || kind === 'session') countPrefix(this.#clients, client, bytes, STATS_GROUPS_MAX);
    for (const { op, key, group, valueBytes, isRead } of changes) {
      if (op !== '') count(this.#operations, op, bytes);
      if (key === '') continue;
      const prefix = this.#hasOwnPrefix || group === undefined ? prefixOf(key, this.#options) : group;
      countPrefix(this.#prefixes, prefix, bytes, STATS_GROUPS_MAX);
      if (client !== '') this.#clientsOfPrefixes.add(`${prefix}\0${client}`, bytes);
      if (isRead !== true) this.#keys.add(key, bytes, valueBytes);
    }
    this.#countTerm(frame, bytes);
    this.#keepLargest(frame, segment);
    this.#last = { index, term };
    this.#first ??= this.#last;
  }

  stats(location: LogLocation): LogStats {
    const keys = this.#keys.all();
    const clientsOf = this.#clientsByPrefix();
    return {
      log: location.path,
      segments: location.segments.length,
      entries: this.#entries,
      bytes: this.#bytes,
      problems: this.problems,
      first: positionOf(this.#first),
      last: positionOf(this.#last),
      terms: this.#terms.map(({ term, entries, bytes, firstIndex, lastIndex }) => ({
        term: String(term),
        entries,
        bytes,
        firstIndex: String(firstIndex),
        lastIndex: String(lastIndex),
      })),
      termsLeftOut: this.#termsLeftOut,
      emptyTerms: this.#emptyTerms,
      kinds: byBytes(this.#kinds).map(([kind, tally]) => ({ kind, ...tally })),
      sizes: [...this.#sizes]
        .sort(([a], [b]) => a - b)
        .map(([from, tally]) => ({ from, to: Math.max(0, 2 * from - 1), ...tally })),
      largest: this.#largest,
      operations: byBytes(this.#operations).map(([name, tally]) => ({ name, ...tally })),
      prefixes: byBytes(this.#prefixes).map(([name, tally]) => ({
        name,
        ...tally,
        clients: clientsOf.get(name) ?? [],
      })),
      clients: byBytes(this.#clients).map(([name, tally]) => ({ name, ...tally })),
      keys: keys.slice(0, STATS_KEYS_MAX).map(keyStats),
      growingKeys: keys
        .filter((key) => growthOf(key) > 0)
        .sort((a, b) => growthOf(b) - growthOf(a))
        .slice(0, STATS_KEYS_MAX)
        .map(keyStats),
      keyBytesMissedMax: this.#keys.missedMax,
      prefixClientBytesMissedMax: this.#clientsOfPrefixes.missedMax,
    };
  }

  #clientsByPrefix(): ReadonlyMap<string | null, readonly GroupStats[]> {
    const found = new Map<string, GroupStats[]>();
    for (const { name, entries, bytes } of this.#clientsOfPrefixes.all()) {
      const end = name.lastIndexOf('\0');
      const prefix = name.slice(0, end);
      const clients = found.get(prefix) ?? [];
      found.set(prefix, clients);
      if (clients.length < STATS_CLIENTS_MAX) clients.push({ name: name.slice(end + 1), entries, bytes });
    }
    return found;
  }

  #countTerm({ term, index }: LogEntry, bytes: number): void {
    const current = this.#term;
    if (current?.term === term) {
      current.lastIndex = index;
      current.entries++;
      current.bytes += bytes;
      return;
    }
    if (current !== undefined && term > current.term + 1n && this.#emptyTerms.length < STATS_TERMS_MAX)
      this.#emptyTerms.push({ from: String(current.term + 1n), to: String(term - 1n) });
    this.#term = { term, firstIndex: index, lastIndex: index, entries: 1, bytes };
    if (this.#terms.length < STATS_TERMS_MAX) this.#terms.push(this.#term);
    else this.#termsLeftOut++;
  }

  get #hasOwnPrefix(): boolean {
    const { separators, depth } = this.#options;
    return separators !== undefined || depth !== undefined;
  }

  #keepLargest(frame: LogEntry, segment: SegmentFile): void {
    const smallest = this.#largest[STATS_LARGEST_MAX - 1];
    if (smallest !== undefined && getCommandSize(frame) <= smallest.size) return;
    const shown = this.#options.secrets?.maskEntry(frame, segment) ?? frame;
    this.#largest = [...this.#largest, largeEntry(shown)]
      .sort((a, b) => b.size - a.size)
      .slice(0, STATS_LARGEST_MAX);
  }
}

function growthOf({ firstValueBytes = 0, lastValueBytes = 0 }: HeavyHitter): number {
  return lastValueBytes - firstValueBytes;
}

function keyStats({ name, entries, bytes, firstValueBytes, lastValueBytes }: HeavyHitter): KeyStats {
  const values = { firstValueBytes: firstValueBytes ?? null, lastValueBytes: lastValueBytes ?? null };
  return { key: name, entries, bytes, ...values };
}

function positionOf(position: Position | undefined): StatsPosition | null {
  return position === undefined ? null : { index: String(position.index), term: String(position.term) };
}

function largeEntry(frame: LogEntry): LargeEntry {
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
