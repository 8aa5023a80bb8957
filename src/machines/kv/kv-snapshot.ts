import { concatBytes, decodeUtf8, encodeUtf8, startsWith } from '../../lib/bytes.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { type LogIndex, logIndex } from '../../raft/model/brands.ts';
import { decodeSessionSnapshot, encodeSessions } from '../../raft/sessions/session-snapshot.ts';
import type { Change } from '../../raft/state-machine.ts';
import type { LeaseTable, SavedLease } from './lease-table.ts';

/** A key with its current value. The same object is the put event in the watch history, to save memory and GC time. */
export interface KvItem extends Extract<Change, { readonly type: 'put' }> {
  readonly deadline?: Deadline | undefined;
}

export interface Deadline {
  /** Unix time in milliseconds. */
  readonly atMs: number;
  /** Undefined if the write gave only a time. */
  readonly ttlMs: number | undefined;
  /** The entry that set the deadline. Later writes may have kept it. */
  readonly index: number;
}

type SavedLeases = ReturnType<LeaseTable['saveLazily']>;

const FORMAT_NAME = 'raft-kv';
const VERSION_WITHOUT_LEASES = 1;
/** Written only if the store has leases, so that older releases can still read all other snapshots. */
const VERSION_WITH_LEASES = 2;
/** Likewise written only if a key has a deadline. */
const VERSION_WITH_DEADLINES = 3;
const LINE_FEED = 0x0a;

/** The minimum length of a chunk in UTF-16 code units, which keeps the number of chunks low. */
const CHUNK_LENGTH_MIN = 64 * 1024;

/**
 * Encodes the store as JSON lines: `["raft-kv",1,COUNT]`, then `[KEY,VALUE,INDEX]` for each item. A single JSON
 * document could exceed the maximum length of a JavaScript string. With leases, the first line is
 * `["raft-kv",2,COUNT,LEASES]`, and one `[LEASE]` line per lease precedes the items. Version 3 is like 2, and an item
 * with a deadline is `[KEY,VALUE,INDEX,AT_MS,TTL_MS,DEADLINE_INDEX]`.
 */
export function* encodeKvSnapshot(items: readonly KvItem[], leases: SavedLeases): Generator<Uint8Array, void> {
  let text = '';
  for (const row of generateRows(items, leases)) {
    text += `${JSON.stringify(row)}\n`;
    if (text.length < CHUNK_LENGTH_MIN) continue;
    yield encodeUtf8(text);
    text = '';
  }
  yield encodeUtf8(text);
}

function* generateRows(items: readonly KvItem[], leases: SavedLeases): Generator<readonly unknown[]> {
  if (items.some(({ deadline }) => deadline)) yield [FORMAT_NAME, VERSION_WITH_DEADLINES, items.length, leases.length];
  else if (leases.length > 0) yield [FORMAT_NAME, VERSION_WITH_LEASES, items.length, leases.length];
  else yield [FORMAT_NAME, VERSION_WITHOUT_LEASES, items.length];
  for (const lease of leases) yield [lease];
  for (const { key, value, index, deadline } of items)
    yield deadline ? [key, value, index, deadline.atMs, deadline.ttlMs, deadline.index] : [key, value, index];
}

/** Throws `damaged` or `unsupported`. Items are decoded lazily, so iterating over them can throw too. */
export function decodeKvSnapshot(snapshot: Uint8Array): {
  readonly leases: readonly SavedLease[];
  readonly items: Iterable<KvItem>;
} {
  const lines = splitLines(snapshot);
  const [format, version, itemCount, leaseCount = 0] = parseRow(lines.next().value);
  if (format !== FORMAT_NAME) throw createDamagedError('it has no valid header');
  if (version !== VERSION_WITHOUT_LEASES && version !== VERSION_WITH_LEASES && version !== VERSION_WITH_DEADLINES)
    throw createOtherVersionError(`Could not read a store of version ${String(version)}`);
  const leases: SavedLease[] = [];
  while (leases.length < Number(leaseCount)) {
    const [lease] = parseRow(lines.next().value);
    if (!isSavedLease(lease)) throw createDamagedError(`lease ${leases.length + 1} is incomplete`);
    leases.push(lease);
  }
  return { leases, items: decodeItems(lines, itemCount) };
}

export function isKvSnapshot(snapshot: Uint8Array): boolean {
  return startsWith(snapshot, encodeUtf8(`["${FORMAT_NAME}",`));
}

/**
 * Converts a snapshot's state (client sessions, then the state machine) for a new cluster whose log continues after
 * `restoredIndex`, far beyond the old cluster's last index. Invalidates everything that clients held in the old
 * cluster: sessions, leases and locks.
 */
export function buildRestoredState(snapshot: Uint8Array, restoredIndex: LogIndex): Uint8Array {
  const { machineSnapshot } = decodeSessionSnapshot(snapshot);
  const emptySessions = encodeSessions({ evictedThroughIndex: restoredIndex, sessions: [] });
  if (!isSnapshotWithLeases(machineSnapshot)) return concatBytes([emptySessions, machineSnapshot]);
  const { leases, items } = decodeKvSnapshot(machineSnapshot);
  // Leased keys must not become permanent. Restart their TTL under new lease ids that no client knows.
  // `isForKeys` marks a lease that is removed with its last key.
  const keyLeases = leases
    .filter(({ keys }) => keys.length > 0)
    .map(
      ({ ttlMs, scopedCaller, keys }, position): SavedLease => ({
        id: restoredIndex - leases.length + position,
        ttlMs,
        isForKeys: true,
        scopedCaller,
        keys,
      }),
    );
  return concatBytes([emptySessions, ...encodeKvSnapshot([...items], keyLeases)]);
}

function isSnapshotWithLeases(snapshot: Uint8Array): boolean {
  return [VERSION_WITH_LEASES, VERSION_WITH_DEADLINES].some((version) =>
    startsWith(snapshot, encodeUtf8(`["${FORMAT_NAME}",${version},`)),
  );
}

function isSavedLease(value: unknown): value is SavedLease {
  const { id, ttlMs, keys }: Partial<SavedLease> = Object(value);
  return Number.isSafeInteger(id) && Number.isSafeInteger(ttlMs) && Array.isArray(keys);
}

function* decodeItems(lines: Iterable<string>, expectedCount: unknown): Generator<KvItem> {
  let decodedCount = 0;
  for (const line of lines) {
    const [key, value, index, atMs, ttlMs, deadlineIndex] = parseRow(line);
    const hasValidDeadline = atMs === undefined || [atMs, ttlMs ?? 0, deadlineIndex].every(Number.isSafeInteger);
    if (typeof key !== 'string' || typeof value !== 'string' || !Number.isSafeInteger(index) || !hasValidDeadline) {
      throw createDamagedError(`item ${decodedCount + 1} is incomplete`);
    }
    decodedCount++;
    const item = { index: logIndex(Number(index)), type: 'put', key, value } as const;
    yield atMs === undefined
      ? item
      : { ...item, deadline: { atMs, ttlMs: ttlMs ?? undefined, index: deadlineIndex } as Deadline };
  }
  if (decodedCount !== expectedCount)
    throw createDamagedError(`it contains ${decodedCount} items, not ${String(expectedCount)}`);
}

function* splitLines(bytes: Uint8Array): Generator<string, undefined> {
  let start = 0;
  for (let end = bytes.indexOf(LINE_FEED); end !== -1; end = bytes.indexOf(LINE_FEED, start)) {
    yield decodeUtf8(bytes.subarray(start, end));
    start = end + 1;
  }
  if (start < bytes.length) throw createDamagedError('its last line is incomplete');
}

function parseRow(line: string | undefined): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(line ?? '');
    return Array.isArray(value) ? value : [];
  } catch (cause) {
    throw createDamagedError('a line is not JSON', cause);
  }
}

function createDamagedError(problem: string, cause?: unknown): RaftError {
  return new RaftError('damaged', `Could not read the snapshot of the machine: ${problem}.`, { cause });
}

/** Later commands cannot change these, so they need no pause or copy if a user's `snapshot` passes one on. */
export const STORE_SNAPSHOTS = new WeakSet<Iterable<Uint8Array>>();
