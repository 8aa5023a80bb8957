// A list can be printed only after its last page, which may correct the first. A long one waits in a temporary file.

import { open } from 'node:fs/promises';
import type { KvPage, KvPages } from '../../client/kv-list.ts';
import { copyToTempFile } from '../../lib/sys/temp-copy.ts';

/** A list that takes up to this much memory needs no temporary file. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;

/** What an item takes in memory besides its key and value. Each of their characters takes up to two bytes. */
const ITEM_BYTES = 100;

/** Reads `pages` to their end, and returns them for one more pass. Errors: those of `copyToTempFile`. */
export async function spillPages(pages: AsyncGenerator<KvPage, void>, heldBytesMax = HELD_BYTES_MAX): Promise<KvPages> {
  const held: KvPage[] = [];
  for (let heldBytes = 0; heldBytes < heldBytesMax;) {
    const next = await pages.next();
    if (next.done) return held;
    held.push(next.value);
    for (const { key, value } of next.value) heldBytes += 2 * (key.length + value.length) + ITEM_BYTES;
  }
  const sizes: number[] = [];

  async function* encodePages(): AsyncGenerator<Uint8Array, void> {
    for await (const page of pages) {
      const bytes = Buffer.from(JSON.stringify(page));
      sizes.push(bytes.length);
      yield bytes;
    }
  }

  async function* readPages(path: string): AsyncGenerator<KvPage, void> {
    yield* held.splice(0);
    await using file = await open(path);
    for (const size of sizes) {
      const { buffer } = await file.read(Buffer.alloc(size), 0, size);
      yield JSON.parse(buffer.toString());
    }
  }

  return readPages(await copyToTempFile(encodePages(), 'the list'));
}

/** Like `spillPages`, for a list whose values are not printed. */
export function spillKeys(pages: AsyncIterable<KvPage>): Promise<KvPages> {
  return spillPages(dropValues(pages));
}

async function* dropValues(pages: AsyncIterable<KvPage>): AsyncGenerator<KvPage, void> {
  for await (const page of pages) yield page.map((item) => ({ ...item, value: '' }));
}
