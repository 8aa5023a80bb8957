import { expect, it } from 'vitest';
import { measureHeap } from '../../support/heap.ts';
import { postServers } from '../../support/post-servers.ts';

const { start } = postServers({});

/** More than the socket buffers without asking the server to wait. */
const CHUNK = new Uint8Array(70_000);

async function download(chunks: Iterable<Uint8Array>): Promise<number> {
  const { url } = await start(async () => ({ status: 200, contentType: 'application/octet-stream', chunks }));
  let bytes = 0;
  for await (const chunk of (await fetch(`${url}/get`)).body ?? []) bytes += chunk.length;
  return bytes;
}

it('a streamed response gives the event loop a turn after each chunk, even if the socket keeps up', async () => {
  let missedTurns = 0;
  function* generateChunks() {
    for (let count = 0; count < 20; count++) {
      let hadTurn = false;
      setImmediate(() => {
        hadTurn = true;
      });
      yield CHUNK;
      if (!hadTurn) missedTurns++;
    }
  }
  expect(await download(generateChunks())).toBe(20 * CHUNK.length);
  expect(missedTurns).toBe(0);
});

it('a streamed response keeps nothing of the chunks that it has sent', async () => {
  const heapSizes: number[] = [];
  function* generateChunks() {
    for (const count of [3_000, 8_000]) {
      for (let sent = 0; sent < count; sent++) yield CHUNK;
      heapSizes.push(measureHeap());
    }
  }
  await download(generateChunks());
  const [before = 0, after = Number.POSITIVE_INFINITY] = heapSizes;
  expect(after - before).toBeLessThan(1024 * 1024);
});
