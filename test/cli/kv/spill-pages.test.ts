import { readdirSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { spillKeys, spillPages } from '../../../src/cli/kv/spill-pages.ts';
import type { KvPage, KvPages } from '../../../src/client/kv-list.ts';
import { RaftError } from '../../../src/lib/errors.ts';

const PAGES = [
  [{ key: 'a', value: 'one', index: 1 }],
  [{ key: 'b\n', value: 'é\u2028\ud800😀', index: 2, expiresAtMs: 5, ttlMs: 3 }],
  [],
  [{ key: 'c', value: 'x'.repeat(200_000), index: 3 }],
] as KvPage[];

async function* yieldPages(pages: readonly KvPage[], failure?: Error): AsyncGenerator<KvPage, void> {
  yield* pages;
  if (failure !== undefined) throw failure;
}

async function collect(pages: KvPages): Promise<KvPage[]> {
  const collected = [];
  for await (const page of pages) collected.push(page);
  return collected;
}

function useTempDirectory(path: string): void {
  for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, path);
  onTestFinished(() => void vi.unstubAllEnvs());
}

it.each([0, 1, 200, 1e6])('returns the same pages if it holds %d bytes in memory', async (heldBytesMax) => {
  expect(await collect(await spillPages(yieldPages(PAGES), heldBytesMax))).toEqual(PAGES);
});

it('needs a temporary directory only for a long list, and then names $TMPDIR', async () => {
  useTempDirectory(join(import.meta.filename, 'missing'));

  expect(await collect(await spillPages(yieldPages(PAGES)))).toEqual(PAGES);
  await expect(spillPages(yieldPages(PAGES), 200)).rejects.toThrow(/a copy of the list in .* \(\$TMPDIR\)/);
});

it('keeps no values for a list of keys', async () => {
  const values = (await collect(await spillKeys(yieldPages(PAGES)))).flat().map(({ key, value }) => key + value);

  expect(values).toEqual(['a', 'b\n', 'c']);
});

it.runIf(process.platform === 'linux')('passes on a failed read, and leaves no file with values', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'raft-spill-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  useTempDirectory(directory);
  const failure = new RaftError('unreachable', 'No answer.');

  await expect(spillPages(yieldPages(PAGES, failure), 1)).rejects.toBe(failure);
  expect(readdirSync(directory)).toEqual([]);
});
