import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { findCompression, readContent } from '../../inspect/log/compression.ts';
import { toArchiveError } from '../../inspect/open/decompress.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { readLineBatches } from '../../lib/text/lines.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { convertToUtf8, decodeTextFile, NOT_TEXT } from '../../lib/text/text-encoding.ts';
import { isAuditEvent, KeyAudit } from './key-audit.ts';

/** The API server rotates its audit log at 100 MB by default, and writes no event that is larger than a file. */
const LINE_BYTES_MAX = 128 * 2 ** 20;

export async function readAuditLogs(
  paths: readonly string[],
  key: string,
  note: (text: string) => void,
): Promise<KeyAudit> {
  const audit = new KeyAudit(key);
  for (const path of paths) {
    const skippedCount = await readAuditLog(path, audit);
    if (skippedCount > 0)
      note(`Skipped ${pluralize(skippedCount, 'line')} of ${path}: truncated, or not an audit event.`);
  }
  return audit;
}

/** Streams a Kubernetes audit log, which may be compressed, into `audit`. Returns the number of unreadable lines. */
async function readAuditLog(path: string, audit: KeyAudit): Promise<number> {
  const createError = (problem = 'it has no audit events in JSON, one per line') =>
    createUsageError(`${path} is not a Kubernetes audit log: ${problem}.`, [
      'Use the file that kube-apiserver writes with --audit-log-path.',
    ]);
  let [eventCount, skippedCount, isText] = [0, 0, true];
  try {
    const limit = { bytesMax: LINE_BYTES_MAX, createTooLongError: () => createError() };
    const chunks = convertToUtf8(readDecompressed(path), () => createError(NOT_TEXT));
    for await (const lines of readLineBatches(chunks, limit))
      for (const line of lines) {
        const json = tryParseJson(decodeUtf8(line));
        if (isAuditEvent(json)) {
          eventCount++;
          audit.add(json);
        } else if (line.length > 0) {
          skippedCount++;
          isText &&= decodeTextFile(line) !== undefined;
        }
      }
  } catch (error) {
    throw error instanceof RaftError ? error : createReadError(path, error);
  }
  // A log that was just rotated is empty.
  if (eventCount === 0 && skippedCount > 0) throw isText ? createError() : createError(NOT_TEXT);
  return skippedCount;
}

async function* readDecompressed(path: string): AsyncGenerator<Uint8Array> {
  const file = createReadStream(path, { highWaterMark: 2 ** 20 });
  await once(file, 'readable');
  const head: Buffer | null = file.read();
  if (head !== null) file.unshift(head);
  const compression = head && findCompression(head);
  if (!compression) return yield* file;
  try {
    yield* readContent(compression, file, true);
  } catch (error) {
    throw toArchiveError(path, error);
  }
}
