// Reads one side of a comparison of keys straight from etcd's database.

import { readBytes } from '../../../inspect/log/log-file.ts';
import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import type { KeySource, StoredRevisions } from '../../../inspect/model/history.ts';
import type { KeyStateItem } from '../../../inspect/model/key-state.ts';
import { createUnreadableFileError, type DatabaseFile } from '../database-file.ts';
import { REVISION_KEY_BYTES } from '../format/revisions.ts';
import type { EtcdMember } from '../member.ts';
import { hashStoredKey, toComparedItem } from '../store/effects.ts';
import type { StoredKey } from '../store/value-cache.ts';
import { decodeRecord, type KeyRecord } from './records.ts';

/** How many bytes of values a source copies. It reads the others again, which fails if etcd has moved them. */
const COPIED_BYTES_MAX = 64 * 1024 * 1024;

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
  const createLoader = (key: BinaryKey, stored: StoredKey) => async () => toComparedItem(key, stored);
  const createRereader = (offset: number, length: number, hash: number) => async () => {
    const bytes = await readBytes(file.path, offset, length);
    const { key, stored } = decodeRecord(bytes.subarray(0, REVISION_KEY_BYTES), bytes.subarray(REVISION_KEY_BYTES), 0);
    return stored && hashStoredKey(stored) === hash ? toComparedItem(key, stored) : throwUnreadable(file.name);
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
