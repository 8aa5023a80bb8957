import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { scanBoltPages } from '../../../src/foreign/containers/bbolt-scan.ts';
import { encodeBoltFile } from '../../../src/foreign/containers/bbolt-writer.ts';
import { runFileParser } from '../../../src/inspect/log/foreign/server-files.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { readBoltFile } from '../support/salvage-judge.ts';

/** Four pairs with values of this size fill a leaf exactly. */
const VALUE_BYTES = 1000;

it.each([
  { pairCount: 0, branches: [] },
  { pairCount: 4, branches: [] },
  { pairCount: 5, branches: [2] },
  { pairCount: 400, branches: [100] },
  { pairCount: 401, branches: [51, 50, 2] },
  { pairCount: 801, branches: [67, 67, 67, 3] },
  { pairCount: 4, valueBytes: VALUE_BYTES + 1, branches: [] },
  { pairCount: 5, valueBytes: 10_000, branches: [2] },
])('writes $pairCount pairs, and no branch with a single child', async ({ pairCount, valueBytes, branches }) => {
  const pairs = Array.from({ length: pairCount }, (_, i) => {
    const key = Buffer.alloc(4);
    key.writeUInt32BE(i);
    return { key, value: Buffer.alloc(valueBytes ?? VALUE_BYTES, key) };
  });
  const encoder = encodeBoltFile(new Map([['key', pairs]]));
  const pages: Uint8Array[] = [];
  let step = encoder.next();
  for (; step.done !== true; step = encoder.next()) pages.push(step.value);
  const path = join(temporaryDirectory(), 'db');
  writeFileSync(path, Buffer.concat(pages.with(0, step.value)));

  const concatPairs = (items: readonly { key: Uint8Array; value: Uint8Array }[] = []) =>
    Buffer.concat(items.flatMap(({ key, value }) => [key, value]));
  expect(concatPairs((await readBoltFile(path)).get('key')).equals(concatPairs(pairs))).toBe(true);
  const childCounts: number[] = [];
  await runFileParser(path, (fileBytes) =>
    scanBoltPages(fileBytes, 4096, ({ page }) => page.type === 'branch' && childCounts.push(page.children.length)),
  );
  expect(childCounts).toEqual(branches);
});
