// Makes seeded copies of a recorded etcd, and asks real etcd what each one is worth. Nothing here uses raft's readers.

import assert from 'node:assert';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { TestContext } from 'vitest';
import { createEtcd, type Etcd } from '../../interop/etcd.ts';
import { runScript } from '../../interop/etcd-shell.ts';
import type { Dice } from '../../support/fuzz-dice.ts';
import { put, readHeader } from './etcd-data.ts';
import {
  getPageBytes,
  getState,
  type History,
  type Moment,
  type Recording,
  restore,
  type Write,
} from './etcd-history.ts';

export interface Kind {
  readonly damage: 'none' | 'torn' | 'dropped write' | 'no meta pages' | 'stale' | 'emptied';
  readonly origin: keyof Recording['histories'];
  /** A data directory, or its database alone. */
  readonly form: 'member' | 'file';
}

export interface Copy extends Kind {
  readonly history: Pick<History, 'writes' | 'files'>;
  readonly database: Buffer;
  /** The database before any of its pages were damaged. */
  readonly original: Moment;
  /** The oldest database that the log continues. */
  readonly first: Moment;
  /** Whether `original` is the backup from which the history was restored. */
  readonly isBackup: boolean;
}

/**
 * - `sound`: the database has its original contents, and etcd serves every write that the copy should have.
 * - `fails`: etcd cannot restore it, or cannot serve it.
 * - `gap`: a revision is missing between its compaction and its last revision.
 * - `loses writes`: the database is intact, but etcd does not apply the log to it.
 * - `altered`: the contents have changed, yet etcd restores it, and finds no gap. Pages and values have no checksums,
 *   so the file may show nothing.
 */
export type Verdict = 'sound' | 'fails' | 'gap' | 'loses writes' | 'altered';

export function createCopy(kind: Kind, recording: Recording, dice: Dice): Copy {
  const { histories, backup, emptyDatabase } = recording;
  const history = histories[kind.origin];
  const { moments } = history;
  const getMoment = (i: number, from = moments) => from[Math.min(i, from.length - 1)] ?? assert.fail('no moments');
  const toCopy = (original: Moment, database = original.database) => ({
    ...kind,
    history,
    original,
    database,
    first: getMoment(0),
    isBackup: original === backup,
  });
  const start = dice.integer(1, moments.length - 2);
  const pageBytes = getPageBytes(backup.database);
  const getPage = (i: number, offset: number) => getMoment(i).database.subarray(offset, offset + pageBytes);
  const database = Buffer.from(getMoment(start).database);
  const offsets = Array.from({ length: database.length / pageBytes - 2 }, (_, i) => (i + 2) * pageBytes);
  switch (kind.damage) {
    case 'none':
      return toCopy(kind.form === 'file' && kind.origin === 'restored' ? backup : getMoment(Infinity));
    case 'stale':
      if (kind.origin === 'purged') return toCopy(getMoment(start, histories.whole.moments));
      return toCopy(kind.origin === 'whole' || dice.chance(0.5) ? getMoment(start) : backup);
    case 'emptied':
      return toCopy({ database: dice.chance(0.75) ? emptyDatabase : Buffer.alloc(0), revision: 1 });
    case 'no meta pages':
      return toCopy(getMoment(start), database.fill(0, 0, 2 * pageBytes));
    case 'torn': {
      // A slow cp reads the meta pages first, and each later page at the same or a later moment.
      const pace = dice.pick([0.1, 0.3, 0.8]);
      let now = start + dice.integer(0, 2);
      for (const offset of offsets) getPage(dice.chance(pace) ? ++now : now, offset).copy(database, offset);
      return toCopy(getMoment(start), database);
    }
    case 'dropped write': {
      const written = offsets.filter((offset) => !getPage(start, offset).equals(getPage(start - 1, offset)));
      const changed = written.filter((offset) => offset < getMoment(start - 1).database.length);
      // If this commit only appended pages, draw another.
      if (changed.length === 0) return createCopy(kind, recording, dice);
      const offset = changed[dice.integer(0, changed.length - 1)] ?? assert.fail('no page was written');
      getPage(start - 1, offset).copy(database, offset);
      return toCopy(getMoment(start), database);
    }
  }
}

export function writeCopy({ form, history, database }: Copy, path: string): void {
  const files = [...history.files, ['snap/db', database] as const];
  for (const [name, bytes] of form === 'file' ? [] : files) {
    mkdirSync(dirname(join(path, 'member', name)), { recursive: true });
    writeFileSync(join(path, 'member', name), bytes);
  }
  if (form === 'file') writeFileSync(path, database);
}

/** Returns the bytes of a fixture. Node keeps the format of `serialize` backward compatible. */
export function packCopy({ history: { writes, files }, ...copy }: Copy): Buffer {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return brotliCompressSync(serialize({ ...copy, history: { writes, files } } satisfies Copy), { params });
}

export function unpackCopy(fixture: Buffer): Copy {
  return deserialize(brotliDecompressSync(fixture));
}

export async function judgeCopy(copy: Copy, context: TestContext): Promise<Verdict> {
  const { form, history, database, original } = copy;
  // etcd would skip entries up to the index of the old cluster, and may never become ready.
  if (form === 'member' && copy.isBackup) return 'loses writes';
  const etcd = await createEtcd(context);
  const isIntact =
    database.equals(original.database) ||
    (await hashContents(etcd, original.database)) === (await hashContents(etcd, database).catch(() => undefined));
  try {
    if (isIntact && form === 'member') writeCopy(copy, join(etcd.cwd, etcd.dataDir));
    else await restore(etcd, database, '--skip-hash-check');
    await etcd.start();
    const served = await fetchState(etcd);
    if (await hasGap(etcd)) return 'gap';
    if (!isIntact) return 'altered';
    const expected = getState(history.writes, form === 'file' ? original.revision : Infinity);
    return isDeepStrictEqual(served, expected) ? 'sound' : 'loses writes';
  } catch (error) {
    if (copy.damage === 'none') throw error;
    return 'fails';
  } finally {
    await etcd.stop('SIGKILL');
  }
}

export async function fetchState(etcd: Etcd): Promise<ReadonlyMap<string, Write>> {
  type Response = { kvs?: { key: string; value?: string; mod_revision: string }[] };
  const { kvs = [] } = await etcd.call<Response>('kv/range', { key: 'AA==', range_end: 'AA==' });
  return getState(
    kvs.map((kv) => ({ key: atob(kv.key), value: atob(kv.value ?? ''), revision: Number(kv.mod_revision) })),
  );
}

/** etcdutl checks the tree, and hashes all buckets. Free pages do not count. */
async function hashContents(etcd: Etcd, database: Buffer): Promise<number> {
  writeFileSync(join(etcd.cwd, 'hashed.db'), database);
  // A torn tree can have a cycle, which etcdutl follows until it runs out of memory.
  return JSON.parse(await runScript('ulimit -d 500000; etcdutl snapshot status hashed.db -w json', etcd)).hash;
}

async function hasGap(etcd: Etcd): Promise<boolean> {
  await put(etcd, 'end of the watch', '');
  return await hasGapBetween(etcd, 2, Number((await readHeader(etcd)).revision));
}

async function hasGapBetween(etcd: Etcd, first: number, last: number): Promise<boolean> {
  const request = { create_request: { key: 'AA==', range_end: 'AA==', start_revision: first } };
  const { body } = await fetch(`${etcd.url}/v3/watch`, { method: 'POST', body: JSON.stringify(request) });
  const input = Readable.fromWeb(body ?? assert.fail('no body'));
  const seen = new Set<number>();
  try {
    for await (const line of createInterface({ input })) {
      const { compact_revision: compacted, events = [] } = JSON.parse(line).result;
      if (compacted !== undefined) return await hasGapBetween(etcd, Number(compacted) + 1, last);
      for (const { kv } of events) if (Number(kv.mod_revision) >= first) seen.add(Number(kv.mod_revision));
      // One response holds up to 1,000 revisions, which is more than a history has.
      if (events.length > 0) break;
    }
  } finally {
    input.destroy();
  }
  return seen.size <= last - first;
}
