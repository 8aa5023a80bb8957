// Keeps a real etcd busy, and records its files and every write that it acknowledged. All of it is held in memory, so
// that many tests can share one recording.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';
import { createEtcd, type Etcd } from '../../interop/etcd.ts';
import { runScript } from '../../interop/etcd-shell.ts';
import { eventually } from '../../support/eventually.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { countLevels } from '../support/torn-copy.ts';
import { encodeBase64 } from './etcd-data.ts';
import { setPageBytes } from './etcd-tearing.ts';

/** A deletion has no value. */
export interface Write {
  readonly key: string;
  readonly value?: string | undefined;
  readonly revision: number;
}

/** An intact database between two commits. */
export interface Moment {
  readonly database: Buffer;
  readonly revision: number;
}

export interface History {
  readonly writes: readonly Write[];
  /** Oldest first. The log continues each of them, and the last one has all writes. */
  readonly moments: readonly Moment[];
  /** The `.wal` and `.snap` files, by their path in `member`. */
  readonly files: ReadonlyMap<string, Buffer>;
}

export interface Recording {
  readonly histories: Readonly<Record<'whole' | 'purged' | 'restored' | 'bumped', History>>;
  /** The source of both restores. Its free pages hold writes that the restored clusters never had. */
  readonly backup: Moment;
  /** What etcd creates if its database is lost, before it panics. */
  readonly emptyDatabase: Buffer;
}

const KEY_COUNT = 120;

export async function recordHistories(context: TestContext): Promise<Recording> {
  const etcd = await createEtcd(context);
  const writer = new Writer(etcd, 'original');
  setPageBytes(etcd, 1024);
  await writer.start();
  await writer.putKeys(KEY_COUNT);
  await writer.work(30);
  const backup = await writer.saveBusyBackup();
  await writer.work(10);
  const whole = await writer.stop();
  expect(Math.min(...whole.moments.map(({ database }) => countLevels(database)))).toBeGreaterThanOrEqual(3);

  await writer.start({ ETCD_SNAPSHOT_COUNT: '5' });
  await fillLogFile(etcd);
  await writer.work(3);
  await writer.stop();
  await writer.start({ ETCD_SNAPSHOT_COUNT: '100000', ETCD_MAX_WALS: '1' });
  await eventually('the log is purged', () => listFiles(etcd, 'wal').length === 1 || undefined);
  await writer.work(40);
  const purged = await writer.stop();

  rmSync(etcd.getPath('snap/db'));
  await expect(etcd.start()).rejects.toThrow('failed to recover v3 backend from snapshot');
  const emptyDatabase = readFileSync(etcd.getPath('snap/db'));

  const recordRestore = async (name: string, flags: string) => {
    const member = await createEtcd(context);
    await restore(member, backup.database, flags);
    const kept = purged.writes.filter(({ revision }) => revision <= backup.revision);
    const next = new Writer(member, name, kept);
    await next.start();
    // More writes would reuse all free pages of the backup.
    await next.work(6);
    return await next.stop();
  };
  const restored = await recordRestore('restored', '');
  const bumped = await recordRestore('bumped', '--bump-revision 1000000 --mark-compacted');
  return { histories: { whole, purged, restored, bumped }, backup, emptyDatabase };
}

export async function restore(etcd: Etcd, database: Buffer, flags = ''): Promise<void> {
  writeFileSync(join(etcd.cwd, 'backup.db'), database);
  const self = `--name m1 --initial-cluster m1=${etcd.peerUrl} --initial-advertise-peer-urls ${etcd.peerUrl}`;
  await runScript(`etcdutl snapshot restore backup.db --data-dir data ${self} ${flags}`, etcd);
}

/** Returns the last write of each key that exists at a revision. */
export function getState(writes: readonly Write[], revision = Infinity): ReadonlyMap<string, Write> {
  const last = new Map(writes.filter((write) => write.revision <= revision).map((write) => [write.key, write]));
  return new Map([...last].filter(([, { value }]) => value !== undefined));
}

export function getPageBytes(database: Buffer): number {
  return database.readUInt32LE(24);
}

class Writer {
  readonly #etcd: Etcd;
  readonly #dice: Dice;
  readonly #writes: Write[];
  #moments: Moment[] = [];
  #revision = 1;

  constructor(etcd: Etcd, seed: string, writes: Write[] = []) {
    this.#etcd = etcd;
    this.#dice = new Dice(seed);
    this.#writes = writes;
  }

  async start(settings: Record<string, string> = {}): Promise<void> {
    // Without the timer, only requests cause commits, so the database does not change while it is read.
    Object.assign(this.#etcd.settings, { ETCD_BACKEND_BATCH_INTERVAL: '1h' }, settings);
    this.#moments = [];
    await this.#etcd.start();
  }

  async stop(): Promise<History> {
    await this.#etcd.stop();
    const paths = [...listFiles(this.#etcd, 'wal'), ...listFiles(this.#etcd, 'snap')];
    const files = new Map(paths.map((path) => [path, trimZeros(readFileSync(this.#etcd.getPath(path)))]));
    return { writes: [...this.#writes], moments: this.#moments, files };
  }

  async putKeys(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.#put(`key/${i}`);
  }

  /** Each round ends in a moment. */
  async work(rounds: number): Promise<void> {
    for (let round = 1; round <= rounds; round++) {
      for (let i = this.#dice.integer(3, 9); i > 0; i--) await this.#writeAtRandom();
      if (round % 14 === 0) await this.#compact(this.#revision - this.#dice.integer(0, 30));
      this.#moments.push(await this.#commit());
    }
  }

  /** Returns what `etcdctl snapshot save` writes if a commit overtakes it, without depending on that race. */
  async saveBusyBackup(): Promise<Moment> {
    await this.#compact(this.#revision - 5);
    const { database, revision } = await this.#commit();
    await this.putKeys(KEY_COUNT / 2);
    const pages = (await this.#commit()).database;
    database.copy(pages, 0, 0, 2 * getPageBytes(database));
    return { database: Buffer.concat([pages, createHash('sha256').update(pages).digest()]), revision };
  }

  async #writeAtRandom(): Promise<void> {
    // Some keys are rarely written, so that only the database has them once the log is purged.
    const number = this.#dice.integer(0, this.#dice.pick([10, KEY_COUNT + 20]));
    const key = `key/${number}`;
    const action = this.#dice.pick(['put', 'put', 'put', 'delete', 'txn', 'txn', 'failing txn', 'failing txn']);
    if (action === 'put') return await this.#put(key);
    if (action === 'delete') {
      const { deleted } = await this.#call('kv/deleterange', { key: encodeBase64(key) });
      if (deleted !== undefined) this.#writes.push({ key, revision: this.#revision });
      return;
    }
    const keys = this.#dice.chance(0.3) ? [key, `key/${number + 1}`] : [key];
    const puts = keys.map((each) => ({ key: each, value: this.#createValue() }));
    const current = getState(this.#writes).get(key)?.revision ?? 0;
    const outdated = this.#writes.findLast((write) => write.key === key && write.revision < current)?.revision ?? 1;
    const { succeeded } = await this.#call('kv/txn', {
      compare: [{ key: encodeBase64(key), target: 'MOD', mod_revision: action === 'txn' ? current : outdated }],
      success: puts.map((put) => ({ requestPut: { key: encodeBase64(put.key), value: encodeBase64(put.value) } })),
    });
    if (succeeded) this.#writes.push(...puts.map((put) => ({ ...put, revision: this.#revision })));
  }

  async #put(key: string): Promise<void> {
    const value = this.#createValue();
    await this.#call('kv/put', { key: encodeBase64(key), value: encodeBase64(value) });
    this.#writes.push({ key, value, revision: this.#revision });
  }

  /** Each value is unique, and a few need overflow pages. */
  #createValue(): string {
    const words = this.#dice.chance(0.02) ? 600 : this.#dice.integer(5, 80);
    return `${this.#dice.bytes(4).toString('hex')} `.repeat(words);
  }

  async #compact(revision: number): Promise<void> {
    await this.#call('kv/compaction', { revision, physical: true });
  }

  async #commit(): Promise<Moment> {
    // etcd commits before it computes the hash.
    await this.#call('maintenance/hash');
    return { database: trimZeros(readFileSync(this.#etcd.getPath('snap/db'))), revision: this.#revision };
  }

  async #call(method: string, request?: object) {
    type Response = { header: { revision: string }; deleted?: string; succeeded?: boolean };
    const response = await this.#etcd.call<Response>(method, request);
    this.#revision = Number(response.header.revision);
    return response;
  }
}

/** etcd starts a new log file after 64 MB. Deletes that match nothing leave the database small. */
async function fillLogFile(etcd: Etcd): Promise<void> {
  const key = encodeBase64('x'.repeat(1_400_000));
  while (listFiles(etcd, 'wal').length === 1) await etcd.call('kv/deleterange', { key });
}

function listFiles(etcd: Etcd, kind: 'wal' | 'snap'): readonly string[] {
  return readdirSync(etcd.getPath(kind)).flatMap((name) => (name.endsWith(`.${kind}`) ? `${kind}/${name}` : []));
}

/** Drops most of the space that etcd preallocates, which would take longer to read than the data. */
function trimZeros(file: Buffer): Buffer {
  const zeros = Buffer.alloc(256 * 1024);
  let end = zeros.length;
  while (end < file.length && !zeros.equals(file.subarray(end - zeros.length, end))) end += zeros.length;
  return Buffer.from(file.subarray(0, end));
}
