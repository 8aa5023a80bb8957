// Reads the state files (databases, snapshots, backups) of the "foreign" systems etcd, Consul, Nomad and Vault.

import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { describeBlankFile, LOG_NAME_PATTERN } from '../../inspect/log/blank-file.ts';
import { findCompression, GZIP } from '../../inspect/log/compression.ts';
import { createServerFiles, runFileParser } from '../../inspect/log/foreign/server-files.ts';
import { readBytes } from '../../inspect/log/log-file.ts';
import type { StateFileCheck } from '../../inspect/log/log-source.ts';
import { type OnProgress, readFileSize } from '../../inspect/log/progress.ts';
import type { SavedReplay } from '../../inspect/model/foreign-replay.ts';
import type { KeyState } from '../../inspect/model/key-state.ts';
import type { StateFormat } from '../../inspect/model/log-format.ts';
import { DamagedArchiveError, decompress } from '../../inspect/open/decompress.ts';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { ETCD_SNAPSHOT_BYTES_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import {
  type BucketRoot,
  type BucketVisitor,
  decodeBucketRoot,
  readBucket,
  readBuckets,
} from '../containers/bbolt-buckets.ts';
import { BOLT_HEAD_BYTES, isBoltFile, readBoltMeta } from '../containers/bbolt-pages.ts';
import { hasEtcdRecords } from '../etcd/format/detect-records.ts';
import { ETCD_DATABASE_FORMAT } from '../etcd/system.ts';
import { BackupChecker } from '../hashicorp/backup.ts';
import { loadSnapshot } from '../hashicorp/saved-states.ts';
import { SnapshotLoader } from '../hashicorp/snapshot-loader.ts';
import { findSnapshotProblem, parseSnapshotIndex } from '../hashicorp/snapshots.ts';
import { suggestBackupRestore } from '../hashicorp/startup/advice.ts';
import { FOREIGN_FORMATS, STATE_FORMATS } from './formats.ts';

/** The log of hashicorp/raft. It is a bbolt file like the databases, but is not a state file. */
const HASHICORP_LOG_FILE = 'raft.db';
const HASHICORP_LOG_BUCKET = 'logs';

const SNAPSHOT_FILES = ['meta.json', 'state.bin'];

/** How far a file without buckets is searched for records of etcd. It may be a large log with another name. */
const RECORD_SEARCH_BYTES_MAX = 16 * 1024 * 1024;

/** Returns undefined for files that are not state files. Errors: `unsupported`, `not-permitted`, `disk-failed`. */
export async function checkStateFile(
  path: string,
  quotedPath: string,
  onProgress?: OnProgress,
): Promise<StateFileCheck | undefined> {
  const snapshotDirectory = await findSnapshotDirectory(path);
  if (snapshotDirectory !== undefined) return await checkSnapshotDirectory(snapshotDirectory);
  const head = await readHeaderOrEmpty(path);
  if (findCompression(head) === GZIP) return await checkBackup(path, quotedPath, onProgress);
  const isWreck = await isEtcdWithoutBuckets(path);
  if (!isBoltFile(head) && !isWreck) return (await checkSnapshotFile(path)) ?? (await checkBlankFile(path));
  const bucketNames = await readBucketNames(path);
  const format = isWreck
    ? ETCD_DATABASE_FORMAT
    : STATE_FORMATS.find(({ matchesBuckets }) => matchesBuckets(bucketNames));
  if (format === undefined && !bucketNames.includes(HASHICORP_LOG_BUCKET) && basename(path) !== HASHICORP_LOG_FILE)
    return await checkOtherBoltFile(path, quotedPath, bucketNames);
  const report = format && (await runFileParser(path, (fileBytes) => format.check(fileBytes)));
  if (report === undefined || format === undefined) return undefined;
  const { system } = format;
  const siblingFiles = await readdir(dirname(path)).catch(() => []);
  const advice = report.ok
    ? format.suggestUsage?.(quotedPath, report)
    : format.suggestRepair(quotedPath, siblingFiles, report);
  return { report: { file: path, ...report }, system, advice: advice ?? [] };
}

async function isEtcdWithoutBuckets(path: string): Promise<boolean> {
  if (LOG_NAME_PATTERN.test(basename(path)) || (await readHeaderOrEmpty(path)).length === 0) return false;
  if ((await readBucketNames(path)).length > 0) return false;
  return (await runFileParser(path, (bytes) => hasEtcdRecords(Math.min(bytes, RECORD_SEARCH_BYTES_MAX)))) === true;
}

/** Reports the damage of a bbolt file without a log or a state. Throws `unsupported` if it has none. */
async function checkOtherBoltFile(path: string, name: string, buckets: readonly string[]): Promise<StateFileCheck> {
  if (await runFileParser(path, isTreeIntact)) {
    const content = buckets.length === 0 ? 'It has no buckets' : `Its buckets: ${buckets.slice(0, 8).join(', ')}`;
    const message = `${name} is a bbolt database whose pages are intact, but it is neither a Raft log nor a state database.`;
    throw new RaftError('unsupported', `${message} ${content}.`, {
      suggestions: ['Pass the data directory of a server, or a backup.'],
    });
  }
  const problems = ['it is truncated or its buckets are damaged, so the program that wrote it is unknown'];
  const advice = ['If it is a backup, use another one.'];
  return { report: { file: path, ok: false, metadata: {}, problems }, system: 'bbolt', advice };
}

/** Whether all pages of all buckets, also of nested ones, can be read. */
function* isTreeIntact(): ReadSteps<boolean> {
  const meta = yield* readBoltMeta();
  if (meta === undefined) return false;
  const roots: BucketRoot[] = [meta.rootPageId];
  const seenPageIds = new Set<number>();
  let isIntact = true;
  const visitor: BucketVisitor = {
    onItems: (items) => roots.push(...items.filter(({ isBucket }) => isBucket).map(decodeBucketRoot)),
    onDamage: () => {
      isIntact = false;
    },
  };
  for (let root = roots.pop(); root !== undefined; root = roots.pop())
    yield* readBucket(root, meta, visitor, seenPageIds);
  return isIntact;
}

/** Returns the snapshot of Consul or Nomad that `path` is, or whose `state.bin` or `meta.json` it is. Errors: `unsupported`. */
async function findSnapshotDirectory(path: string): Promise<string | undefined> {
  const directory = SNAPSHOT_FILES.includes(basename(path)) && existsSync(path) ? dirname(path) : path;
  const fileCount = SNAPSHOT_FILES.filter((name) => existsSync(join(directory, name))).length;
  const hasSnapshotName = parseSnapshotIndex(basename(resolve(directory))) !== undefined;
  // A backup may have been unpacked in a data directory.
  const hasLog = ['raft', 'raft.db', 'server', 'wal'].some((name) => existsSync(join(path, name)));
  if (fileCount < (hasSnapshotName ? 1 : 2) || hasLog) return undefined;
  const meta = Object(tryParseJson(await readFile(join(directory, 'meta.json'), 'utf8').catch(() => '')));
  // A backup has the same two files, but its checksums are in a third.
  if (hasSnapshotName || meta.Size === undefined || meta.CRC !== undefined) return directory;
  throw new RaftError('unsupported', `${directory} contains an unpacked backup of Consul, Nomad or Vault.`, {
    suggestions: ['Pass the backup file itself, as `snapshot save` wrote it.'],
  });
}

async function checkSnapshotDirectory(directory: string): Promise<StateFileCheck> {
  const problem = await findSnapshotProblem('.', createServerFiles(directory));
  const index = parseSnapshotIndex(basename(resolve(directory)));
  const problems = problem === undefined ? [] : [problem];
  const advice = ['This is one snapshot. To check a server, pass its data directory.'];
  return {
    report: { file: directory, ok: problem === undefined, metadata: { index }, problems },
    system: 'hashicorp/raft',
    advice,
  };
}

/** Checks a snapshot file that a system stores next to its log. Returns undefined for other files. */
async function checkSnapshotFile(path: string): Promise<StateFileCheck | undefined> {
  const format = FOREIGN_FORMATS.find(({ layout }) => layout?.isValidSnapshot !== undefined);
  const index = format?.layout?.parseSnapshotIndex(basename(path));
  if (format === undefined || index === undefined) return undefined;
  const ok = format.layout?.isValidSnapshot?.(await readBytes(path, 0, ETCD_SNAPSHOT_BYTES_MAX)) === true;
  const problems = ok ? [] : [`${format.system} does not accept it, and uses an older one`];
  return { report: { file: path, ok, metadata: { index }, problems }, system: format.system, advice: [] };
}

async function readBucketNames(path: string): Promise<readonly string[]> {
  return [...((await runFileParser(path, () => readBuckets(() => {})))?.buckets.keys() ?? [])];
}

/** Throws `damaged` for a bbolt file if neither its buckets nor its name show what it is, as in a cut backup. */
export async function throwIfUnrecognizable(path: string, name: string): Promise<void> {
  if (basename(name) === HASHICORP_LOG_FILE) return;
  const isDatabase = isBoltFile(await readHeaderOrEmpty(path)) || (await isEtcdWithoutBuckets(path));
  if (!isDatabase || (await readBucketNames(path)).length > 0) return;
  if (await runFileParser(path, isTreeIntact)) return;
  throw new RaftError('damaged', `${name} is damaged: its buckets cannot be read.`, {
    suggestions: [suggest('log verify', [name])],
  });
}

export async function detectStateFormat(path: string): Promise<StateFormat | undefined> {
  const bucketNames = isBoltFile(await readHeaderOrEmpty(path)) ? await readBucketNames(path) : [];
  return STATE_FORMATS.find(({ matchesBuckets }) => matchesBuckets(bucketNames));
}

/** Reads the keys in a database or backup that messages call `name`. Undefined for other files. Errors: `damaged`. */
export async function readStateFileKeys(
  path: string,
  needsValue: (key: string) => boolean,
  name = path,
  onlyKey?: string,
): Promise<KeyState | undefined> {
  const load = await findStateLoader(path, needsValue, name, onlyKey);
  if (load === undefined) return undefined;
  const savedState = await load();
  if (savedState !== undefined) {
    const { index, term, replay, doubts } = savedState;
    return {
      index,
      term,
      doubts,
      items: replay.listItems(),
      objects: replay.listObjects?.(),
      rows: replay.snapshotRows,
    };
  }
  throw new RaftError('damaged', `${name} is damaged, or it keeps changing.`, {
    suggestions: [suggest('log verify', [name])],
  });
}

export async function isStateFile(path: string): Promise<boolean> {
  return (await findStateLoader(path, () => false)) !== undefined;
}

async function findStateLoader(path: string, needsValue: (key: string) => boolean, name = path, onlyKey?: string) {
  const directory = await findSnapshotDirectory(path);
  if (directory !== undefined) return () => loadSnapshot('.', createServerFiles(directory), needsValue);
  const format = await detectStateFormat(path);
  if (format !== undefined)
    return () =>
      runFileParser(path, (fileBytes, reread) => format.readKeys(needsValue, reread, { fileBytes, name, onlyKey }));
  return findCompression(await readHeaderOrEmpty(path)) === GZIP ? () => readBackupKeys(path, needsValue) : undefined;
}

async function checkBlankFile(path: string): Promise<StateFileCheck | undefined> {
  const problem = await describeBlankFile(path);
  if (problem === undefined) return undefined;
  const advice = ['If it is a backup, use another one.'];
  return { report: { file: path, ok: false, metadata: {}, problems: [problem] }, system: 'unknown', advice };
}

function readHeaderOrEmpty(path: string): Promise<Uint8Array> {
  return readBytes(path, 0, BOLT_HEAD_BYTES).catch(() => EMPTY_BYTES);
}

/** Checks a compressed backup of Consul, Nomad or Vault. Returns undefined for any other file. */
async function checkBackup(
  path: string,
  quotedPath: string,
  onProgress?: OnProgress,
): Promise<StateFileCheck | undefined> {
  const checker = new BackupChecker();
  const totalBytes = await readFileSize(path);
  const decompressionProblem = await decompressIntoChecker(path, checker, (bytes) => onProgress?.(bytes, totalBytes));
  if (!checker.mayBeBackup) return undefined;
  const report = checker.finish(decompressionProblem);
  const advice = report.ok
    ? suggestBackupRestore(checker.program, quotedPath, report.metadata)
    : ['Use another backup.'];
  return { report: { file: path, ...report }, system: checker.program ?? 'hashicorp/raft', advice };
}

/** Undefined if the file is damaged or is not a compressed backup. Errors: `not-permitted`, `disk-failed`. */
async function readBackupKeys(path: string, needsValue: (key: string) => boolean): Promise<SavedReplay | undefined> {
  const loader = new SnapshotLoader(needsValue);
  const checker = new BackupChecker((bytes) => loader.feed(bytes));
  const { ok, metadata } = checker.finish(await decompressIntoChecker(path, checker, () => {}));
  const { replay } = loader;
  if (!checker.mayBeBackup || !ok || replay === undefined) return undefined;
  return { replay, index: metadata.index ?? 0n, term: metadata.term ?? 0n };
}

/** Returns a description of the damage if decompression fails. Errors: `not-permitted`, `disk-failed`. */
async function decompressIntoChecker(
  path: string,
  checker: BackupChecker,
  onBytesRead: (bytes: number) => void,
): Promise<string | undefined> {
  try {
    for await (const chunk of decompress(GZIP, path, path, onBytesRead)) {
      checker.feed(chunk);
      if (!checker.mayBeBackup) break;
    }
    return undefined;
  } catch (error) {
    if (error instanceof DamagedArchiveError) return error.problem;
    throw error;
  }
}
