import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { computeFnv1a, PAGE_HEADER_BYTES, readBoltMeta } from '../../../src/foreign/containers/bbolt-pages.ts';
import { checkEtcdDatabase } from '../../../src/foreign/etcd/format/database.ts';
import { runFileParser } from '../../../src/inspect/log/foreign/server-files.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

it.each([
  { versions: [2, 2], ok: true },
  { versions: [1, 1], ok: false },
  { versions: [3, 3], ok: false },
])('reports ok: $ok for a database whose meta pages have versions $versions', async ({ versions, ok }) => {
  expect(await runFileParser(writeDatabase(versions), (bytes) => checkEtcdDatabase(bytes))).toMatchObject({ ok });
});

it.each([0, 1])('uses meta page %i if the other has a wrong version', async (pageId) => {
  const meta = await runFileParser(writeDatabase([1, 1].with(pageId, 2)), readBoltMeta);
  expect(meta?.areBothCopiesIntact).toBe(false);
  // bbolt writes transaction N to meta page N % 2.
  expect(Number(meta?.transactionId) % 2).toBe(pageId);
});

/** Copies a real database, and gives its meta pages these versions and matching checksums. */
function writeDatabase(versions: readonly number[]): string {
  const bytes = readFileSync(fixturePath('etcd/kubernetes/member/snap/db'));
  for (const [pageId, version] of versions.entries()) {
    const meta = bytes.subarray(pageId * 4096 + PAGE_HEADER_BYTES);
    meta.writeUInt32LE(version, 4);
    meta.writeBigUInt64LE(computeFnv1a(meta.subarray(0, 56)), 56);
  }
  const path = join(temporaryDirectory(), 'db');
  writeFileSync(path, bytes);
  return path;
}
