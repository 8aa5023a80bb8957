import { expect, it } from 'vitest';
import { INDEX_ZERO, logIndex, nodeId, TERM_ZERO, term } from '../../../src/raft/model/brands.ts';
import { DEFAULT_TIMING, deriveTimeouts } from '../../../src/raft/model/timing.ts';
import { StreamWire } from '../../../src/raft/transport/stream-wire.ts';
import type { Dial } from '../../../src/raft/transport/wire.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { helloOf } from './hellos.ts';

/** After how many seconds a peer that never answers is given up, for an entry of this length. */
async function secondsUntilLost(bytes: number): Promise<number> {
  const clock = new SimClock();
  const dial: Dial = (_url, events) => ({
    waitingBytes: 0,
    certifiedId: undefined,
    write: () => {},
    close: () => events.onClose(),
  });
  const entry = { index: logIndex(1), term: term(1), command: new Uint8Array(bytes) };
  const message = {
    type: 'appendEntries',
    term: term(1),
    leaderId: nodeId('1'),
    prevLogIndex: INDEX_ZERO,
    prevLogTerm: TERM_ZERO,
    entries: [entry],
    leaderCommit: INDEX_ZERO,
  } as const;
  let isLost = false;
  new StreamWire({ dial, clock, timeouts: deriveTimeouts(DEFAULT_TIMING) }).send(
    { id: nodeId('2'), url: 'http://node-2' },
    { hello: helloOf('1'), message },
    () => {
      isLost = true;
    },
  );
  for (let seconds = 1; ; seconds++) {
    await clock.run(clock.nowMs() + 1_000);
    if (isLost) return seconds;
  }
}

it('a long entry has time to arrive over a slow link, and a short one is not waited for longer', async () => {
  expect(await secondsUntilLost(100)).toBeLessThanOrEqual(2);
  // At 4 Mbit/s, 1 MB takes two seconds.
  expect(await secondsUntilLost(1_000_000)).toBeGreaterThan(2);
});
