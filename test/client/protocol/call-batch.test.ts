import { expect, it } from 'vitest';
import { BATCH_CALLS, BATCH_OUTCOMES } from '../../../src/client/protocol/call-batch.ts';

const RECORDS = [Uint8Array.of(1, 2, 3), Uint8Array.of(), Uint8Array.of(4)].map((body, i) => ({
  sequence: i + 1,
  status: 200,
  index: i + 7,
  term: 2,
  body,
}));

it.each([
  ['calls', BATCH_CALLS],
  ['outcomes', BATCH_OUTCOMES],
])('a batch of %s is rejected if it is cut inside a record', (_, format) => {
  const bytes = format.encode(RECORDS);
  const recordEnds = [0, 1, 2, 3].map((count) => format.encode(RECORDS.slice(0, count)).length);

  for (let length = 0; length <= bytes.length; length++) {
    const count = recordEnds.indexOf(length);
    const bodies = format.decode(bytes.subarray(0, length))?.map(({ body }) => [...body]);
    const expected = count === -1 ? undefined : RECORDS.slice(0, count).map(({ body }) => [...body]);
    expect(bodies, `${length} bytes`).toEqual(expected);
  }
});
