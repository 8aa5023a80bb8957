import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { formatCommandErrorLine, formatResultLine } from '../../../src/client/protocol/command-lines.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import type { RouteRequest } from '../../../src/net/http/route.ts';
import { handleWatch } from '../../../src/node/routes/watch-route.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import type { RaftService } from '../../../src/raft/service.ts';

const createChange = (index: number, length: number) => ({
  type: 'put',
  index: logIndex(index),
  key: 'k',
  value: '€'.repeat(length),
});

async function streamPage(changes: readonly object[]): Promise<(Uint8Array | string)[]> {
  const updates = [{ changes }];
  const service = {
    watch: async () => ({ next: async () => updates.pop(), close() {} }),
    status: () => ({ members: [] }),
  };
  const request = { query: new URLSearchParams('prefix='), signal: new AbortController().signal };
  const response = await handleWatch(service as unknown as RaftService, request as RouteRequest);
  const chunks = [];
  for await (const chunk of response.chunks) chunks.push(chunk);
  return chunks;
}

const parseChunks = (chunks: readonly (Uint8Array | string)[]) =>
  chunks.flatMap((chunk) => Buffer.from(chunk).toString().trim().split('\n')).map((line) => JSON.parse(line));

it('watchers at different positions share the bytes of a large change, and each gets its own `more`', async () => {
  const [before, large, after] = [createChange(1, 1), createChange(2, 100_000), createChange(2, 1)];
  const [shared] = await streamPage([large]);
  expect(shared).toBeInstanceOf(Uint8Array);
  expect((await streamPage([before, large]))[1]).toBe(shared);
  expect(parseChunks(await streamPage([before, large, after]))).toEqual([before, { ...large, more: true }, after]);
});

it('a large transaction is sent in parts', async () => {
  const chunks = await streamPage(Array.from({ length: 300 }, () => createChange(1, 1_000)));
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(70_000);
  expect(parseChunks(chunks)).toHaveLength(300);
});

it.each([
  [1, 400],
  [330_000, 64],
])('a change of %i characters reaches at most %i watchers in two turns', async (length, servedMax) => {
  const changes = [createChange(1, length)];
  await streamPage(changes);
  await setImmediate();
  let served = 0;
  const watchers = Array.from({ length: 1_000 }, () => streamPage(changes).then(() => served++));
  await setImmediate();
  expect(served).toBeLessThanOrEqual(servedMax);
  await Promise.all(watchers);
});

it('no line of a stream contains a character at which Python splits lines', async () => {
  const text = 'a\n\r\v\f\x1c\x1d\x1e\u0085\\\u2028\u2029z';
  const lines = [
    ...(await streamPage([{ ...createChange(1, 1), key: text, value: text }])),
    formatResultLine({ index: logIndex(1), term: term(1), response: Buffer.from(text) }),
    formatCommandErrorLine(new RaftError('bad-request', text)),
  ];
  for (const line of lines) expect(Buffer.from(line).toString()).toMatch(/^[ -~]+\n$/);
  expect(parseChunks(lines).slice(0, 2)).toMatchObject([{ key: text, value: text }, { response: text }]);
});

it('pages that only start alike are not confused', async () => {
  const changes = Array.from({ length: 300 }, (_, i) => createChange(i + 1, 1));
  const pages = [changes, changes.toSpliced(5, 1), changes.slice(0, -1)];
  expect((await Promise.all(pages.map(streamPage))).map(parseChunks)).toEqual(pages);
});
