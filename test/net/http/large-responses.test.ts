import { Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ConnectionLimiter } from '../../../src/net/http/connection-limiter.ts';
import { LargeResponses } from '../../../src/net/http/large-responses.ts';
import { ResponseBudget } from '../../../src/net/http/response-budget.ts';

it('many streams get small slices, and only some of them continue in each turn', async () => {
  const MIB = 2 ** 20;
  const responses = new LargeResponses(new ResponseBudget(() => {}), new ConnectionLimiter(1));
  const line = new Uint8Array(MIB);
  let written = 0;
  const write = ({ length }: Uint8Array, _encoding: string, done: () => void) => {
    written += length;
    process.nextTick(done);
  };
  const streams = Array.from({ length: 256 }, () => responses.writeChunk(new Writable({ write }), line));
  await setImmediate();
  expect(written).toBeLessThan(32 * MIB);
  await Promise.all(streams);
  expect(written).toBe(256 * MIB);
});
