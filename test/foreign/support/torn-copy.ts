// Compares what salvage makes of a torn database with the writes that etcd acknowledged. Needs no etcd.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { ProtoMessage } from '../../../src/foreign/containers/protobuf.ts';
import { findRemains } from '../../../src/foreign/etcd/cli/find-remains.ts';
import { KeyValue } from '../../../src/foreign/etcd/format/messages.ts';
import { salvage } from '../../../src/foreign/etcd/salvage/salvage.ts';
import { readBoltFile } from './salvage-judge.ts';

export interface TornCopy {
  readonly database: Buffer;
  /** Oldest first. */
  readonly writes: readonly (readonly [key: string, revision: number, isPut: boolean])[];
}

export function packTornCopy(copy: TornCopy): Buffer {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return brotliCompressSync(serialize(copy), { params });
}

export function unpackTornCopy(fixture: Buffer): TornCopy {
  return deserialize(brotliDecompressSync(fixture));
}

/** `unreported` lists the keys whose last put is not in the backup, not named, and not within a lost range. */
export async function salvageTornCopy({ database, writes }: TornCopy, directory: string) {
  const [path, output] = [join(directory, 'torn.db'), join(directory, 'rescued.db')];
  writeFileSync(path, database);
  const report = await salvage([await findRemains(path, path)], { output, dropsDoubtful: false, mayLackUsers: true });
  const records = ((await readBoltFile(output)).get('key') ?? []).flatMap(
    ({ value }) => ProtoMessage.decode(value) ?? [],
  );
  const kept = new Map(records.map((kv) => [kv.getString(KeyValue.key), Number(kv.getUint64(KeyValue.modRevision))]));
  const named = new Set(report.doubtfulKeys.map(({ key }) => key));
  const isLost = (revision: number) =>
    report.lostRanges.some(({ first, last }) => first <= revision && revision <= last);
  const last = new Map(writes.filter(([, revision]) => revision <= report.revision).map((write) => [write[0], write]));
  const unreported = [...last.values()].filter(
    ([key, revision, isPut]) => isPut && kept.get(key) !== revision && !named.has(key) && !isLost(revision),
  );
  return { report, unreported };
}

export interface Branch {
  readonly id: number;
  /** The number of levels from this page down to the leaves, both included. */
  readonly levels: number;
}

/** Lists the branches of the bucket `key`, in use or freed, without raft's readers. */
export function listBranches(database: Buffer): readonly Branch[] {
  const pageBytes = database.readUInt32LE(24);
  const getPage = (id: number) => database.subarray(id * pageBytes, (id + 1) * pageBytes);
  const hasType = (id: number, flag: number) =>
    getPage(id).length === pageBytes && getPage(id).readUInt32LE(0) === id && getPage(id).readUInt16LE(8) === flag;
  const getKey = (id: number, i: number) => {
    const element = 16 + 16 * i;
    const start = id * pageBytes + element + getPage(id).readUInt32LE(element + (hasType(id, 1) ? 0 : 4));
    return database.toString('latin1', start, start + 17);
  };
  const listChildIds = (id: number) =>
    Array.from({ length: getPage(id).readUInt16LE(10) }, (_, i) => getPage(id).readUInt32LE(24 + 16 * i));
  const countLevels = (id: number, path: readonly number[]): number => {
    if (!hasType(id, 1)) return 1;
    // A reused page has another first key than its former parent expects.
    const child = listChildIds(id).find(
      (each, i) => (hasType(each, 1) || hasType(each, 2)) && !path.includes(each) && getKey(each, 0) === getKey(id, i),
    );
    return 1 + (child === undefined ? 1 : countLevels(child, [...path, child]));
  };
  return Array.from({ length: database.length / pageBytes }, (_, id) => id)
    .filter((id) => hasType(id, 1) && getKey(id, 0)[8] === '_')
    .map((id) => ({ id, levels: countLevels(id, [id]) }));
}

export function countLevels(database: Buffer): number {
  return Math.max(1, ...listBranches(database).map(({ levels }) => levels));
}

/** Returns the top page of the bucket `key` in the last commit. Its ID follows the bucket's name in the root page. */
export function findTopId(database: Buffer): number {
  const pageBytes = database.readUInt32LE(24);
  const meta = database.readUInt32LE(64) > database.readUInt32LE(pageBytes + 64) ? 0 : pageBytes;
  const root = joinLeaves(database, database.readUInt32LE(meta + 32));
  return root.readUInt32LE(root.indexOf('key') + 3);
}

/** Returns the bytes of a leaf, or of the children of a branch. */
function joinLeaves(database: Buffer, id: number): Buffer {
  const pageBytes = database.readUInt32LE(24);
  const start = id * pageBytes;
  if (database.readUInt16LE(start + 8) !== 1)
    return database.subarray(start, start + pageBytes * (1 + database.readUInt32LE(start + 12)));
  const ids = Array.from({ length: database.readUInt16LE(start + 10) }, (_, i) =>
    database.readUInt32LE(start + 24 + 16 * i),
  );
  return Buffer.concat(ids.map((child) => joinLeaves(database, child)));
}
