// The two ways to read a state for `diffKeys`: straight from etcd's database, or by replaying any log.

import { decodeUtf8, encodeUtf8, toBytes } from '../../lib/bytes.ts';
import { readBuckets } from '../../logfmt/containers/bbolt-buckets.ts';
import { readBoltPage } from '../../logfmt/containers/bbolt-pages.ts';
import { crc32 } from '../../logfmt/crc.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import type { KeyState, KeyStateItem } from '../replay/key-state.ts';
import { createUnreadableFileError } from '../source/foreign/etcd-past.ts';
import { runFileParser } from '../source/foreign/server-files.ts';
import { readBytes } from '../source/log-file.ts';
import { formatEtcdId } from '../systems/etcd/describe-entry.ts';
import { decodeRecord, type EtcdDatabase, type KeyRecord, openEtcdDatabase } from '../systems/etcd/history/records.ts';
import { type EtcdItem, toEtcdItem } from '../systems/etcd/replay/effects.ts';
import type { StoredKey } from '../systems/etcd/replay/key-store.ts';
import { decodeUint64BE, REVISION_KEY_BYTES } from '../systems/etcd/replay/revisions.ts';
import { readWhileUnchanged } from '../systems/etcd/replay/saved-keys.ts';
import { type BinaryKey, toBinaryKey, toKeyBytes } from '../systems/etcd/request.ts';
import { qualifyKey } from '../systems/foreign-entry.ts';
import { type KeySource, listMetadata } from './key-diff.ts';

/** How many bytes of values a source copies. It reads the others again, which fails if etcd has moved them. */
const COPIED_BYTES_MAX = 64 * 1024 * 1024;

export interface DatabaseFile {
  readonly path: string;
  /** What messages call the file. */
  readonly name: string;
  readonly index: bigint;
  readonly firstRevision: number;
  readonly revision: number;
}

/** Reads which revisions a database or backup of etcd has. Errors: `damaged`. */
export async function openDatabaseFile(path: string, name: string): Promise<DatabaseFile> {
  return await readDatabase({ path, name }, function* ({ index, firstRevision }) {
    return { path, name, index, firstRevision, revision: Math.max(firstRevision, yield* readLastRevision()) };
  });
}

/** Reads only the last leaf of the `key` bucket. Returns 0 if it is damaged, which the first scan then reports. */
function* readLastRevision(): ReadSteps<number> {
  const file = yield* readBuckets(() => {});
  const seenPageIds = new Set<number>();
  let page = file?.buckets.get('key');
  while (file !== undefined && typeof page === 'number' && !seenPageIds.has(page)) {
    seenPageIds.add(page);
    page = yield* readBoltPage(page, file.meta);
    if (page.type === 'branch') page = page.children.at(-1)?.pageId;
  }
  return typeof page === 'object' && page.type === 'leaf' ? decodeUint64BE(page.items.at(-1)?.key) : 0;
}

async function readDatabase<T>(
  { path, name, firstRevision }: Pick<DatabaseFile, 'path' | 'name'> & Partial<DatabaseFile>,
  read: (database: EtcdDatabase) => ReadSteps<T>,
): Promise<T> {
  function* readIfIntact() {
    let isDamaged = false;
    const database = yield* openEtcdDatabase(() => {
      isDamaged = true;
    });
    // After a new compaction, the records would not agree with those that an earlier scan saw.
    if (database === undefined || database.firstRevision > (firstRevision ?? database.firstRevision)) return undefined;
    const result = yield* read(database);
    return isDamaged ? undefined : result;
  }
  return (await runFileParser(path, () => readWhileUnchanged(readIfIntact))) ?? throwUnreadable(name);
}

function throwUnreadable(name: string): never {
  throw createUnreadableFileError(name);
}

export function createDatabaseSource(file: DatabaseFile, revision: number): KeySource {
  const scan = async (onRecord: (record: KeyRecord) => void) => {
    await readDatabase(file, ({ readRecords }) => readRecords((each) => each.revision <= revision && onRecord(each)));
  };
  // These two closures are made outside a scan, because they would otherwise keep its pages in memory.
  const createLoader = (key: BinaryKey, stored: StoredKey) => async () => toItem(key, stored);
  const createRereader = (offset: number, length: number, hash: number) => async () => {
    const bytes = await readBytes(file.path, offset, length);
    const { key, stored } = decodeRecord(bytes.subarray(0, REVISION_KEY_BYTES), bytes.subarray(REVISION_KEY_BYTES), 0);
    return stored && hashStoredKey(stored) === hash ? toItem(key, stored) : throwUnreadable(file.name);
  };
  return {
    position: { revision },
    hashKeys: (visit) => scan(({ key, stored }) => visit(key, stored === undefined ? 0 : hashStoredKey(stored))),
    async findKeys(isWanted) {
      const loaders = new Map<BinaryKey, () => Promise<KeyStateItem>>();
      let wantedBytes = 0;
      await scan(({ key, stored, offset, bytes }) => {
        if (!isWanted(key)) return;
        wantedBytes += bytes;
        if (stored === undefined) loaders.delete(key);
        else if (wantedBytes > COPIED_BYTES_MAX) loaders.set(key, createRereader(offset, bytes, hashStoredKey(stored)));
        else loaders.set(key, createLoader(key, { ...stored, value: new Uint8Array(stored.value) }));
      });
      return loaders;
    },
  };
}

function hashStoredKey({ value, createRevision, modRevision, version, lease }: StoredKey): number {
  const numbers = [createRevision, modRevision, version, Number(lease % 0xfffffffbn)];
  return 1 + numbers.reduce((hash, number) => (Math.imul(hash, 0x9e3779b1) + number) >>> 0, crc32(value));
}

function toItem(key: BinaryKey, { value, createRevision, modRevision, version, lease }: StoredKey): KeyStateItem {
  const properties = { createRevision: String(createRevision), version: String(version), lease: formatEtcdId(lease) };
  return { ...toEtcdItem(decodeUtf8(toKeyBytes(key)), value, modRevision), properties };
}

/** Reads the state once for each pass, so that it never holds the values of keys that are equal. */
export function createReplaySource(
  readState: (needsValue: (key: string) => boolean, firstPass?: KeySource['position']) => Promise<KeyState>,
): KeySource {
  const getKey = (item: EtcdItem) => item.etcd?.key ?? toBinaryKey(encodeUtf8(qualifyKey(item)));
  const hashItem = (item: EtcdItem) =>
    item.etcd
      ? hashStoredKey(item.etcd.stored)
      : 1 + crc32(toBytes(item.value)) + crc32(encodeUtf8(JSON.stringify(listMetadata(item))));
  const createLoader = (item: EtcdItem) => async () => (item.etcd ? toItem(item.etcd.key, item.etcd.stored) : item);
  const source: KeySource = {
    position: {},
    async hashKeys(visit) {
      const { index, revision, items } = await readState(() => false);
      source.position = revision === undefined ? { index } : { revision };
      for (const item of items) visit(getKey(item), hashItem(item));
    },
    async findKeys(isWanted) {
      // The text of a key that is not UTF-8 does not identify it.
      const needsValue = (key: string) => key.includes('\uFFFD') || isWanted(toBinaryKey(encodeUtf8(key)));
      const loaders = new Map<BinaryKey, () => Promise<KeyStateItem>>();
      for (const item of (await readState(needsValue, source.position)).items)
        if (isWanted(getKey(item))) loaders.set(getKey(item), createLoader(item));
      return loaders;
    },
  };
  return source;
}
