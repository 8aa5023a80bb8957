import { concatBytes, decodeUtf8, encodeUtf8, startsWith } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { decodeSessionSnapshot, encodeSessions } from '../machine/session-snapshot.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import type { Change } from '../state-machine.ts';
import type { SavedLease } from './lease-table.ts';

/**
 * The last change of a key that exists. The store and the history share it, which takes less memory, and less work for the
 * garbage collector.
 */
export type KvItem = Extract<Change, { readonly type: 'put' }>;

const FORMAT = 'raft-kv';
const VERSION = 1;
/** Only a store with leases has this version, so that older releases can read all that they can take part in. */
const LEASES_VERSION = 2;
const LINE_FEED = 0x0a;

/** Chunks are at least this long, in code units, so that there are not too many. */
const CHUNK_LENGTH = 64 * 1024;

/**
 * Encodes the store as lines of JSON: `["raft-kv",1,COUNT]`, then `[KEY,VALUE,INDEX]` for each item. A single JSON text
 * could exceed the maximum length of a JavaScript string. With leases, the first line is `["raft-kv",2,COUNT,LEASES]`, and
 * `[LEASE]` for each of them comes before the items.
 */
export function* encodeKvSnapshot(
  items: readonly KvItem[],
  leases: readonly SavedLease[],
): Generator<Uint8Array, void> {
  let text = '';
  for (const row of rowsOf(items, leases)) {
    text += `${JSON.stringify(row)}\n`;
    if (text.length < CHUNK_LENGTH) continue;
    yield encodeUtf8(text);
    text = '';
  }
  yield encodeUtf8(text);
}

function* rowsOf(items: readonly KvItem[], leases: readonly SavedLease[]): Generator<readonly unknown[]> {
  yield leases.length === 0
    ? [FORMAT, VERSION, items.length]
    : [FORMAT, LEASES_VERSION, items.length, leases.length];
  for (const lease of leases) yield [lease];
  for (const { key, value, index } of items) yield [key, value, index];
}

/**
 * Reads a snapshot. It throws a `RaftError`, also while the items are read: `damaged` if it is invalid or incomplete,
 * `unsupported` if it has another version.
 */
export function decodeKvSnapshot(snapshot: Uint8Array): {
  readonly leases: readonly SavedLease[];
  readonly items: Iterable<KvItem>;
} {
  const lines = linesOf(snapshot);
  const [format, version, count, leaseCount = 0] = arrayIn(lines.next().value);
  if (format !== FORMAT) throw damaged('it has no valid header');
  if (version !== VERSION && version !== LEASES_VERSION)
    throw createOtherVersionError(`Could not read a store of version ${String(version)}`);
  const leases: SavedLease[] = [];
  while (leases.length < Number(leaseCount)) {
    const [lease] = arrayIn(lines.next().value);
    if (!isLease(lease)) throw damaged(`lease ${leases.length + 1} is incomplete`);
    leases.push(lease);
  }
  return { leases, items: itemsIn(lines, count) };
}

export function isKvSnapshot(snapshot: Uint8Array): boolean {
  return startsWith(snapshot, encodeUtf8(`["${FORMAT}",`));
}

/**
 * The state of a snapshot for a new cluster that continues after `index`, far behind the old one. Nothing that a client had
 * with the old cluster is valid any more: no session, no lease and no lock.
 */
export function restoredState(snapshot: Uint8Array, index: LogIndex): Uint8Array {
  const { machine } = decodeSessionSnapshot(snapshot);
  const sessions = encodeSessions({ forgotten: index, sessions: [] });
  if (!hasLeases(machine)) return concatBytes([sessions, machine]);
  const { leases, items } = decodeKvSnapshot(machine);
  // Their keys must not become permanent. They get their time once more, under ids that no client knows.
  const forKeys = leases
    .filter(({ keys }) => keys.length > 0)
    .map(
      ({ ttlMs, keys }, at): SavedLease => ({ id: index - leases.length + at, ttlMs, isForKeys: true, keys }),
    );
  return concatBytes([sessions, ...encodeKvSnapshot([...items], forKeys)]);
}

/** False for the snapshots of other machines, too. */
function hasLeases(snapshot: Uint8Array): boolean {
  return startsWith(snapshot, encodeUtf8(`["${FORMAT}",${LEASES_VERSION},`));
}

function isLease(value: unknown): value is SavedLease {
  const { id, ttlMs, keys }: Partial<SavedLease> = Object(value);
  return Number.isSafeInteger(id) && Number.isSafeInteger(ttlMs) && Array.isArray(keys);
}

function* itemsIn(lines: Iterable<string>, count: unknown): Generator<KvItem> {
  let seen = 0;
  for (const line of lines) {
    const [key, value, index] = arrayIn(line);
    if (typeof key !== 'string' || typeof value !== 'string' || !Number.isSafeInteger(index)) {
      throw damaged(`item ${seen + 1} is incomplete`);
    }
    seen++;
    yield { index: logIndex(Number(index)), type: 'put', key, value };
  }
  if (seen !== count) throw damaged(`it contains ${seen} items, not ${String(count)}`);
}

function* linesOf(bytes: Uint8Array): Generator<string, undefined> {
  let start = 0;
  for (let end = bytes.indexOf(LINE_FEED); end !== -1; end = bytes.indexOf(LINE_FEED, start)) {
    yield decodeUtf8(bytes.subarray(start, end));
    start = end + 1;
  }
  if (start < bytes.length) throw damaged('its last line is incomplete');
}

function arrayIn(line: string | undefined): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(line ?? '');
    return Array.isArray(value) ? value : [];
  } catch (cause) {
    throw damaged('a line is not JSON', cause);
  }
}

function damaged(what: string, cause?: unknown): RaftError {
  return new RaftError('damaged', `Could not read the snapshot of the machine: ${what}.`, { cause });
}
