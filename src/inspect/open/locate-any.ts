import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { decodeFrame } from '../../logfmt/frame.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { LOG_DIRECTORY_NAME, type LogLocation, listSegments, locateLog } from '../log/locate.ts';
import { readBytes } from '../log/log-file.ts';
import { requireCurrentFiles } from '../log/pending-files.ts';

/** Enough for the first entry of most logs. A longer entry only means that the file takes the slow path. */
const FIRST_FRAME_BYTES_MAX = 16 * 1024;

/** Locates a native log or a foreign one (etcd, Consul, Nomad, Vault). */
export async function locateAnyLog(path: string): Promise<LogLocation> {
  await requireCurrentFiles(path);
  if (await isClearlyNative(path)) return await locateLog(path);
  return await (await import('../../foreign/open/detect-log.ts')).detectLog(path);
}

/**
 * Whether `path` is a node's data directory with a log, or a `.log` file whose first frame is intact. Callers check this
 * first, so that they need not load the readers of foreign logs, which are large.
 */
export async function isClearlyNative(path: string): Promise<boolean> {
  if (existsSync(join(path, NODE_FILE)))
    return (await listSegments(join(path, LOG_DIRECTORY_NAME)).catch(() => [])).length > 0;
  const head = path.endsWith('.log') ? await readBytes(path, 0, FIRST_FRAME_BYTES_MAX).catch(() => {}) : undefined;
  return head !== undefined && decodeFrame(head).type === 'frame';
}
