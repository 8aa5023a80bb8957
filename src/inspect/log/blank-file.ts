import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { findDataEnd } from '../../logfmt/resync.ts';
import { FileWindow } from '../../logfmt/window.ts';
import { runFileParser } from './foreign/server-files.ts';
import { readBytes } from './log-file.ts';

/** Almost every file shows within this length that it is not blank. */
const HEAD_BYTES = 4096;

/** Log files may legitimately be empty or all zeros. Any other file is expected to be a backup or a database. */
export const LOG_NAME_PATTERN = /\.(log|wal)$|^raft\.db$/;

/** Returns a clause if a file is empty or all zeros, such as a backup that the file system lost. */
export async function describeBlankFile(path: string): Promise<string | undefined> {
  if (LOG_NAME_PATTERN.test(basename(path))) return undefined;
  const stats = await stat(path).catch(() => undefined);
  if (stats?.isFile() !== true) return undefined;
  if ((await readBytes(path, 0, HEAD_BYTES)).some((byte) => byte !== 0)) return undefined;
  const dataEnd = await runFileParser(path, (bytes) => findDataEnd(new FileWindow(bytes, SCAN_CHUNK_BYTES), 0));
  if (dataEnd !== 0) return undefined;
  return stats.size === 0 ? 'it is empty' : `it has only zeros, ${pluralize(stats.size, 'byte')}`;
}
