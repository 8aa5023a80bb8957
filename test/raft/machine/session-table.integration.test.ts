import { join } from 'node:path';
import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { SessionMachine } from '../../../src/raft/machine/session-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { FORMAT_1_LEVEL } from '../../../src/raft/model/format-1.ts';
import { requireReleaseHistory, unpackSource } from '../../support/old-release.ts';
import { seeds } from '../../support/scale.ts';
import { stateOf } from '../../support/state-of.ts';
import { Recorder, SMALL_LIMITS, sessionId } from './sessions.ts';

const LIMITS = { ...SMALL_LIMITS, sessionsMax: 6 };

it('the session table answers, evicts and takes snapshots exactly as that of 0.4.0', async (context) => {
  requireReleaseHistory(context);
  const released: { SessionMachine: typeof SessionMachine } = await import(
    join(unpackSource('0.4.0'), 'raft/machine/session-machine.ts')
  );
  const outcomes = new Set<string>();
  for (const seed of seeds(40, 2_000)) {
    const prng = createPrng(seed);
    const draw = (min: number, max: number) => nextInteger(prng, min, max);
    const [old, current] = [
      new released.SessionMachine(new Recorder(), LIMITS),
      new SessionMachine(new Recorder(), LIMITS),
    ];
    // The sessions that leave data format 1 all have the same last index, so only their order decides an eviction.
    const format1End = draw(2, 60);
    for (const machine of [old, current]) machine.switchSessionRules(logIndex(1), FORMAT_1_LEVEL);
    for (let at = 2; at < 300; at++) {
      const index = logIndex(at);
      if (at === format1End) {
        for (const machine of [old, current]) machine.switchSessionRules(index, 0);
        continue;
      }
      const ids = { session: sessionId(draw(1, 10)), sequence: draw(1, 6), acknowledgedBelow: draw(1, 2) };
      const logTimeMs = at * 60_000;
      const opening =
        at < format1End ? { logTimeMs, openedAtMs: logTimeMs } : { openedAt: Math.max(0, at - draw(1, 15)) };
      const payload = { place: { ...ids, ...opening }, command: encodeUtf8('x'.repeat(draw(1, 20))) };
      const result = current.applyInSession({ index, term: term(1) }, payload);
      expect(result, `seed ${seed}, index ${at}`).toEqual(old.applyInSession({ index, term: term(1) }, payload));
      outcomes.add(result.type === 'refused' ? result.refusal.reason : 'answered');
      if (at < format1End) continue;
      const snapshot = stateOf(old);
      expect(Buffer.compare(stateOf(current), snapshot), `seed ${seed}, index ${at}`).toBe(0);
      if (draw(1, 30) === 1) void current.restore(snapshot, index);
    }
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(['answered', 'no-session', 'answer-dropped', 'acknowledged']));
});
