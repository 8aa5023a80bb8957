// The two ways to read a state for `diffKeys`: straight from etcd's database, or by replaying any log.

import { decodeUtf8, encodeUtf8, toBytes } from '../../lib/bytes.ts';
import { crc32 } from '../../logfmt/crc.ts';
import { createUnreadableFileError, DatabaseFile } from '../etcd/database-file.ts';
import { EtcdMember } from '../etcd/member.ts';
import type { KeyState, KeyStateItem } from '../replay/key-state.ts';
import { readBytes } from '../source/log-file.ts';
import { formatEtcdId } from '../systems/etcd/describe-entry.ts';
import { decodeRecord, type KeyRecord } from '../systems/etcd/history/records.ts';
import { type EtcdItem, toEtcdItem } from '../systems/etcd/replay/effects.ts';
import type { StoredKey } from '../systems/etcd/replay/key-store.ts';
import { REVISION_KEY_BYTES } from '../systems/etcd/replay/revisions.ts';
import { type BinaryKey, toBinaryKey, toKeyBytes } from '../systems/etcd/request.ts';
import { qualifyKey } from '../systems/foreign-entry.ts';
import { type KeySource, listMetadata } from './key-diff.ts';

/** How many bytes of values a source copies. It reads the others again, which fails if etcd has moved them. */
const COPIED_BYTES_MAX = 64 * 1024 * 1024;

/** The revisions that a database or backup of etcd has. */
export interface StoredRevisions {
  readonly index: bigint;
  readonly firstRevision: number;
  readonly revision: number;
  createSource(revision: number): KeySource;
}

/** Returns undefined if the member has no usable database. Errors: `damaged`. */
export async function openStoredRevisions(member: EtcdMember): Promise<StoredRevisions | undefined> {
  const { database } = member;
  const stored = await database.read(function* ({ index, firstRevision, readRecords }) {
    return { index, firstRevision, revision: yield* readRecords(() => {}) };
  });
  if ((await member.judgeDatabase()).trust === 'absent') return undefined;
  if (stored === undefined) throwUnreadable(database.name);
  return { ...stored, createSource: (revision) => createDatabaseSource(database, stored.firstRevision, revision) };
}

function throwUnreadable(name: string): never {
  throw createUnreadableFileError(name);
}

function createDatabaseSource(file: DatabaseFile, firstRevision: number, revision: number): KeySource {
  const scan = async (onRecord: (record: KeyRecord) => void) => {
    const lastRevision = await file.read(function* (database) {
      // After a new compaction, the records would not agree with those that an earlier scan saw.
      if (database.firstRevision > firstRevision) return undefined;
      return yield* database.readRecords((each) => each.revision <= revision && onRecord(each));
    });
    if (lastRevision === undefined) throwUnreadable(file.name);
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
