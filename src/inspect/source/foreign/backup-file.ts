import { createReadStream } from 'node:fs';
import { createGunzip } from 'node:zlib';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import type { SavedReplay } from '../../systems/foreign-replay.ts';
import { suggestBackupRestore } from '../../systems/hashicorp/advice.ts';
import { BackupChecker } from '../../systems/hashicorp/backup.ts';
import { SnapshotLoader } from '../../systems/hashicorp/saved-rows.ts';
import { findFact } from '../../systems/log-format.ts';
import type { CheckedState } from '../log-source.ts';
import { type OnProgress, readFileSize } from '../progress.ts';
import { createUnreadableLogError } from '../unreadable.ts';

const GZIP_MAGIC = [0x1f, 0x8b] as const;

export function isGzip(bytes: Uint8Array): boolean {
  return GZIP_MAGIC.every((byte, i) => bytes[i] === byte);
}

/** Checks a compressed backup of Consul, Nomad or Vault. Returns undefined for any other file. */
export async function checkBackup(
  path: string,
  quotedPath: string,
  onProgress?: OnProgress,
): Promise<CheckedState | undefined> {
  const check = new BackupChecker();
  const totalBytes = await readFileSize(path);
  const readingProblem = await readCompressed(path, check, (bytes) => onProgress?.(bytes, totalBytes));
  if (!check.isBackup) return undefined;
  const report = check.report(readingProblem);
  const advice = report.ok ? suggestBackupRestore(check.program, quotedPath) : ['Use another backup.'];
  return { report: { file: path, ...report }, system: check.program ?? 'hashicorp/raft', advice };
}

/**
 * Reads the keys in a compressed backup of Consul, Nomad or Vault. Returns undefined if the file is damaged or is not
 * such a backup. Errors: `not-permitted`, `disk-failed`.
 */
export async function readBackupKeys(
  path: string,
  isWanted: (key: string) => boolean,
): Promise<SavedReplay | undefined> {
  const rows = new SnapshotLoader(isWanted);
  const check = new BackupChecker((bytes) => rows.feed(bytes));
  const { ok, facts } = check.report(await readCompressed(path, check, () => {}));
  const { replay } = rows;
  if (!check.isBackup || !ok || replay === undefined) return undefined;
  const [index, term] = ['index', 'term'].map((name) => BigInt(findFact(facts, name) ?? 0));
  return { replay, index: index ?? 0n, term: term ?? 0n };
}

/**
 * Decompresses a file into `check`. Returns a description of the damage if decompression fails. Errors:
 * `not-permitted`, `disk-failed`.
 */
async function readCompressed(
  path: string,
  check: BackupChecker,
  onBytes: (bytes: number) => void,
): Promise<string | undefined> {
  const file = createReadStream(path);
  const contents = createGunzip({ chunkSize: SCAN_CHUNK_BYTES });
  // Convert read errors, because only decompression errors indicate a damaged backup.
  file.once('error', (error) => contents.destroy(createUnreadableLogError(path, error)));
  try {
    for await (const chunk of file.pipe(contents)) {
      check.feed(chunk);
      onBytes(file.bytesRead);
      if (!check.isBackup) return undefined;
    }
    return undefined;
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    if (code === 'Z_BUF_ERROR') return 'its end is missing';
    if (code === 'Z_DATA_ERROR') return 'its compressed data are damaged';
    throw error;
  } finally {
    file.destroy();
  }
}
