import { concatBytes, decodeUtf8, encodeUtf8, startsWith } from '../../lib/bytes.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { decodeSessionSnapshot, encodeSessions } from '../machine/session-snapshot.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Change } from '../state-machine.ts';
import type { SavedLease } from './lease-table.ts';

/**
 * An item of the store: the last put of its key. The store and the history share this object, which saves memory and
 * garbage collection work.
 */
export type KvItem = Extract<Change, { readonly type: 'put' }>;

const FORMAT = 'raft-kv';
const VERSION = 1;
/**
 * Written only if the store has leases, so that older releases can read the snapshots of any cluster that they can
 * join.
 */
const LEASES_VERSION = 2;
const LINE_FEED = 0x0a;

/** The minimum length of a chunk in UTF-16 code units, which keeps the number of chunks low. */
const CHUNK_LENGTH = 64 * 1024;

/**
 * Encodes the store as JSON lines: `["raft-kv",1,COUNT]`, then `[KEY,VALUE,INDEX]` for each item. A single JSON
 * document could exceed the maximum length of a JavaScript string. With leases, the first line is
 * `["raft-kv",2,COUNT,LEASES]`, and one `[LEASE]` line per lease precedes the items.
 */
export function* encodeKvSnapshot(
  items: readonly KvItem[],
  leases: readonly SavedLease[],
): Generator<Uint8Array, void> {
  let text = '';
  for (const row of generateRows(items, leases)) {
    text += `${JSON.stringify(row)}\n`;
    if (text.length < CHUNK_LENGTH) continue;
    yield encodeUtf8(text);
    text = '';
  }
  yield encodeUtf8(text);
}

function* generateRows(
  items: readonly KvItem[],
  leases: readonly SavedLease[],
): Generator<readonly unknown[]> {
  yield leases.length === 0
    ? [FORMAT, VERSION, items.length]
    : [FORMAT, LEASES_VERSION, items.length, leases.length];
  for (const lease of leases) yield [lease];
  for (const { key, value, index } of items) yield [key, value, index];
}

/**
 * Decodes a snapshot. Throws `damaged` if it is invalid or incomplete, or `unsupported` for an unknown version. Items
 * are decoded lazily, so iterating over them can throw too.
 */
export function decodeKvSnapshot(snapshot: Uint8Array): {
  readonly leases: readonly SavedLease[];
  readonly items: Iterable<KvItem>;
} {
  const lines = splitLines(snapshot);
  const [format, version, count, leaseCount = 0] = parseRow(lines.next().value);
  if (format !== FORMAT) throw createDamagedError('it has no valid header');
  if (version !== VERSION && version !== LEASES_VERSION)
    throw createOtherVersionError(`Could not read a store of version ${String(version)}`);
  const leases: SavedLease[] = [];
  while (leases.length < Number(leaseCount)) {
    const [lease] = parseRow(lines.next().value);
    if (!isLease(lease)) throw createDamagedError(`lease ${leases.length + 1} is incomplete`);
    leases.push(lease);
  }
  return { leases, items: decodeItems(lines, count) };
}

export function isKvSnapshot(snapshot: Uint8Array): boolean {
  return startsWith(snapshot, encodeUtf8(`["${FORMAT}",`));
}

/**
 * Converts a snapshot's state for a new cluster whose log continues after `index`, far beyond the old cluster's last
 * index. Invalidates everything that clients held in the old cluster: sessions, leases and locks.
 */
export function buildRestoredState(snapshot: Uint8Array, index: LogIndex): Uint8Array {
  const { machine } = decodeSessionSnapshot(snapshot);
  const sessions = encodeSessions({ forgotten: index, sessions: [] });
  if (!isSnapshotWithLeases(machine)) return concatBytes([sessions, machine]);
  const { leases, items } = decodeKvSnapshot(machine);
  // Leased keys must not become permanent. Restart their TTL, under new lease ids that no client knows.
  const keyLeases = leases
    .filter(({ keys }) => keys.length > 0)
    .map(
      ({ ttlMs, keys }, at): SavedLease => ({ id: index - leases.length + at, ttlMs, isForKeys: true, keys }),
    );
  return concatBytes([sessions, ...encodeKvSnapshot([...items], keyLeases)]);
}

/** Whether a snapshot is of a key-value store with leases. False for other state machines. */
function isSnapshotWithLeases(snapshot: Uint8Array): boolean {
  return startsWith(snapshot, encodeUtf8(`["${FORMAT}",${LEASES_VERSION},`));
}

function isLease(value: unknown): value is SavedLease {
  const { id, ttlMs, keys }: Partial<SavedLease> = Object(value);
  return Number.isSafeInteger(id) && Number.isSafeInteger(ttlMs) && Array.isArray(keys);
}

function* decodeItems(lines: Iterable<string>, count: unknown): Generator<KvItem> {
  let seen = 0;
  for (const line of lines) {
    const [key, value, index] = parseRow(line);
    if (typeof key !== 'string' || typeof value !== 'string' || !Number.isSafeInteger(index)) {
      throw createDamagedError(`item ${seen + 1} is incomplete`);
    }
    seen++;
    yield { index: logIndex(Number(index)), type: 'put', key, value };
  }
  if (seen !== count) throw createDamagedError(`it contains ${seen} items, not ${String(count)}`);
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
