import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { readLineBatches } from '../../../src/lib/text/lines.ts';

// Copying the unfinished line for each chunk would move two terabytes.
it('joins a line that arrives in very many chunks', async ({ signal }) => {
  async function* generateChunks() {
    const piece = Buffer.alloc(256, 'a');
    yield Buffer.from('one\n\nx');
    for (let i = 0; i < 2 ** 17; i++) yield i % 64 === 0 ? await setImmediate(piece, { signal }) : piece;
    yield Buffer.from('y\nla');
    yield Buffer.from('st');
  }
  const limit = { bytesMax: 2 ** 25 + 1, createTooLongError: () => new Error('too long') };
  const lengths = [];
  for await (const lines of readLineBatches(generateChunks(), limit)) lengths.push(lines.map(({ length }) => length));

  expect(lengths).toEqual([[3, 0], [2 ** 25 + 2], [4]]);
});
