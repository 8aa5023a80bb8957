// Tears many copies of one real etcd, whose tree is deep, while it writes and compacts.

import { closeSync, mkdirSync, openSync, readFileSync, readSync, writeFileSync } from 'node:fs';
import type { Etcd } from '../../interop/etcd.ts';
import type { Dice } from '../../support/fuzz-dice.ts';
import type { TornCopy } from '../support/torn-copy.ts';
import { encodeBase64 } from './etcd-data.ts';

export interface Shape {
  /** With small pages, a tree has four levels at 1 MB instead of 50 MB. */
  readonly pageBytes: number;
  readonly keyCount: number;
}

export interface FreshCopy extends TornCopy {
  readonly damage: 'slow copy' | 'lost writes' | 'none';
}

/** Never ends. Each round commits once, but a compaction commits in the background too. */
export async function* tearCopies(etcd: Etcd, { pageBytes, keyCount }: Shape, dice: Dice): AsyncGenerator<FreshCopy> {
  const path = etcd.getPath('snap/db');
  setPageBytes(etcd, pageBytes);
  Object.assign(etcd.settings, {
    ETCD_EXPERIMENTAL_COMPACTION_SLEEP_INTERVAL: '2ms',
    ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: String(Math.ceil(keyCount / dice.pick([0.5, 3, 8]))),
  });
  await etcd.start();
  const writes: TornCopy['writes'][number][] = [];
  let [revision, compacted, oldest] = [1, 1, 0];
  const write = async (numbers: readonly number[], isPut: boolean) => {
    const keys = [...new Set(numbers)].map((number) => `key/${number}`);
    const success = keys.map(encodeBase64).map((key) => {
      const value = encodeBase64('v'.repeat(dice.integer(pageBytes / 16, pageBytes / 3)));
      return isPut ? { requestPut: { key, value } } : { requestDeleteRange: { key } };
    });
    const { header } = await etcd.call<{ header: { revision: string } }>('kv/txn', { success });
    if (Number(header.revision) === revision) return;
    revision = Number(header.revision);
    for (const key of keys) writes.push([key, revision, isPut]);
  };
  const listNumbers = (first: number, length: number) => Array.from({ length }, (_, i) => first + i);
  const batch = Math.ceil(keyCount / 300);
  for (let i = 0; i < keyCount; i += batch) await write(listNumbers(i, batch), true);
  const readDatabase = () => trimPages(readFileSync(path), pageBytes);
  let readers: { database: Buffer; offset: number; step: number }[] = [];
  let earlier = [readDatabase()];
  let isCompacting = false;
  for (;;) {
    for (let i = dice.integer(1, 4); i > 0; i--) {
      const drawNumber = () => keyCount - dice.integer(0, dice.pick([20, keyCount]));
      await write(Array.from({ length: dice.pick([1, 1, 2, 6]) }, drawNumber), dice.chance(0.85));
    }
    // The first leaves disappear only if the oldest keys do.
    if (dice.chance(0.02)) {
      await write(listNumbers(oldest, 12), false);
      oldest += 12;
    }
    const next = revision - dice.integer(0, 20);
    if (!isCompacting && next > compacted && dice.chance(0.1)) {
      [compacted, isCompacting] = [next, true];
      const finish = () => {
        isCompacting = false;
      };
      // The test may stop etcd first.
      etcd.call('kv/compaction', { revision: compacted, physical: true }).then(finish, finish);
    }
    // etcd commits before it computes the hash.
    await etcd.call('maintenance/hash');
    const now = readDatabase();
    if (!isCompacting && dice.chance(0.04)) yield { damage: 'none', database: now, writes: [...writes] };
    if (dice.chance(0.2)) {
      const database = revertPages(now, earlier[dice.integer(0, earlier.length - 1)] ?? now, pageBytes, dice);
      yield { damage: 'lost writes', database, writes: [...writes] };
    }
    earlier = [now, ...earlier.slice(0, 3)];
    if (dice.chance(0.25)) {
      const step = pageBytes * Math.ceil(now.length / pageBytes / dice.pick([3, 10, 30, 100]));
      readers.push({ database: Buffer.alloc(now.length + 32 * pageBytes), offset: 0, step });
    }
    const file = openSync(path, 'r');
    for (const reader of readers) {
      const { database, offset } = reader;
      // Most commits reuse the first pages of the file, so a copy tears most if it is slow there.
      const step = Math.min(offset < 60 * pageBytes ? dice.integer(1, 12) * pageBytes : Infinity, reader.step);
      readSync(file, database, offset, Math.min(step, database.length - offset), offset);
      reader.offset += step;
    }
    closeSync(file);
    for (const { database, offset } of readers)
      if (offset >= database.length) yield { damage: 'slow copy', database, writes: [...writes] };
    readers = readers.filter(({ database, offset }) => offset < database.length);
  }
}

/** A disk that ignores fsync can lose any of the last page writes in a power cut. */
function revertPages(now: Buffer, before: Buffer, pageBytes: number, dice: Dice): Buffer {
  const [database, share] = [Buffer.from(now), dice.pick([0.1, 0.3, 0.6])];
  for (let start = 0; start < now.length; start += pageBytes) {
    if (!dice.chance(share)) continue;
    database.fill(0, start, start + pageBytes);
    before.subarray(start, start + pageBytes).copy(database, start);
  }
  return database;
}

/** Drops the space that etcd preallocates. The meta pages have the number of pages in use. */
function trimPages(file: Buffer, pageBytes: number): Buffer {
  return Buffer.from(file.subarray(0, pageBytes * Math.max(file.readUInt32LE(56), file.readUInt32LE(pageBytes + 56))));
}

/** bbolt keeps the page size of an existing file. This writes one with two meta pages, a free list and an empty root. */
export function setPageBytes(etcd: Etcd, pageBytes: number): void {
  const file = Buffer.alloc(4 * pageBytes);
  for (const [id, flags] of [0x04, 0x04, 0x10, 0x02].entries()) {
    const page = file.subarray(id * pageBytes);
    page.writeUInt32LE(id, 0);
    page.writeUInt16LE(flags, 8);
    if (id > 1) continue;
    const meta = { magic: 0xed0cdaed, version: 2, pageBytes, root: 3, freeList: 2, pageCount: 4, transaction: id };
    for (const [i, value] of Object.values(meta).entries())
      page.writeUInt32LE(value, [16, 20, 24, 32, 48, 56, 64][i] ?? 0);
    const addToFnv = (hash: bigint, byte: number) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
    page.writeBigUInt64LE(page.subarray(16, 72).reduce(addToFnv, 0xcbf29ce484222325n), 72);
  }
  mkdirSync(etcd.getPath('snap'), { recursive: true });
  writeFileSync(etcd.getPath('snap/db'), file);
}
