// Writes deleted keys as input for `etcdctl txn`.

import { EMPTY_BYTES, encodeUtf8 } from '../../../lib/bytes.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { Deletion } from './deletions.ts';

/** By default, etcd accepts 128 operations and 1.5 MiB in one request. */
const OPERATIONS_MAX = 128;
const BYTES_MAX = 1024 * 1024;

/** Returns the text of the file, and the command that runs it. A transaction writes only if none of its keys exists. */
export function formatTransactions(deletions: readonly Deletion[], path: string) {
  const batches: Deletion[][] = [];
  let batchBytes = 0;
  for (const deletion of deletions) {
    const bytes = 2 * Buffer.byteLength(deletion.key) + getStoredValue(deletion).length;
    if (batches.length === 0 || batches.at(-1)?.length === OPERATIONS_MAX || batchBytes + bytes > BYTES_MAX) {
      batches.push([]);
      batchBytes = 0;
    }
    batches.at(-1)?.push(deletion);
    batchBytes += bytes;
  }
  function* formatBatches(): Generator<string> {
    for (const batch of batches) {
      const conditions = batch.map(({ key }) => `create(${quoteBytes(encodeUtf8(key))}) = "0"\n`);
      const puts = batch.map(
        (each) => `put -- ${quoteBytes(encodeUtf8(each.key))} ${quoteBytes(getStoredValue(each))}\n`,
      );
      yield `${conditions.join('')}\n${puts.join('')}\n\n`;
    }
  }
  // etcdctl reads only one transaction, which ends with its third empty line.
  const command =
    batches.length === 1
      ? `etcdctl txn < ${quoteShellArg(path)}`
      : `awk -v txn='etcdctl txn' '{ print | txn } /^$/ && ++n % 3 == 0 { close(txn) }' < ${quoteShellArg(path)}`;
  return { chunks: formatBatches(), command };
}

/** A value that was encrypted at rest must not go back into etcd as plaintext. */
export function getStoredValue({ ciphertext, value }: Deletion): Uint8Array {
  return ciphertext ?? value ?? EMPTY_BYTES;
}

/** Quotes bytes as a string of Go, in printable ASCII. */
function quoteBytes(bytes: Uint8Array): string {
  const escapeByte = (byte: string) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return `"${Buffer.from(bytes)
    .toString('latin1')
    .replace(/["\\]/g, '\\$&')
    .replace(/[^ -~]/g, escapeByte)}"`;
}
