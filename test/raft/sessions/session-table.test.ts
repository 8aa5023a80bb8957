import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { FORMAT_1_LEVEL } from '../../../src/raft/model/format-1.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { seeds } from '../../support/scale.ts';
import { stateOf } from '../../support/state-of.ts';
import { describeAnswer, Recorder, SMALL_LIMITS, sessionId } from './sessions.ts';

const LIMITS = { ...SMALL_LIMITS, sessionsMax: 6 };
const REFUSAL_KEYS = ['reason', 'index', 'term'];

/** What `runSessions` returned with the `SessionMachine` of 0.4.0, for the seeds from 1 on. */
const RECORDED = new URL('../../fixtures/releases/0.4.0-session-table.json', import.meta.url);

/** Applies random commands, and returns a hash of every result and snapshot. The recorded hashes fix these inputs. */
function runSessions(seed: number, outcomes: Set<string>): string {
  const prng = createPrng(seed);
  const draw = (min: number, max: number) => nextInteger(prng, min, max);
  const machine = new SessionMachine(toMachine(new Recorder()), LIMITS);
  const hash = createHash('sha256');
  // The sessions that leave data format 1 all have the same last index, so only their order decides an eviction.
  const format1End = draw(2, 60);
  machine.switchSessionRules(logIndex(1), FORMAT_1_LEVEL);
  for (let at = 2; at < 300; at++) {
    const index = logIndex(at);
    if (at === format1End) {
      machine.switchSessionRules(index, 0);
      continue;
    }
    const ids = { session: sessionId(draw(1, 10)), sequence: draw(1, 6), acknowledgedBelow: draw(1, 2) };
    const logTimeMs = at * 60_000;
    const opening =
      at < format1End ? { logTimeMs, openedAtMs: logTimeMs } : { openedAt: Math.max(0, at - draw(1, 15)) };
    const payload = { place: { ...ids, ...opening }, command: encodeUtf8('x'.repeat(draw(1, 20))) };
    const result = machine.applyInSession({ index, term: term(1) }, payload);
    hash.update(result.type === 'refused' ? JSON.stringify(result.refusal, REFUSAL_KEYS) : describeAnswer(result));
    outcomes.add(result.type === 'refused' ? result.refusal.reason : 'answered');
    if (at < format1End) continue;
    const snapshot = stateOf(machine);
    hash.update(snapshot);
    if (draw(1, 30) === 1) void machine.restore(snapshot, index);
  }
  return hash.digest('hex').slice(0, 12);
}

it('the session table answers, evicts and takes snapshots exactly as that of 0.4.0', () => {
  const recorded: readonly string[] = JSON.parse(readFileSync(RECORDED, 'utf8'));
  const outcomes = new Set<string>();
  for (const seed of seeds(40, recorded.length)) {
    const recordedSeed = ((seed + recorded.length - 1) % recorded.length) + 1;
    expect(runSessions(recordedSeed, outcomes), `seed ${seed}`).toBe(recorded[recordedSeed - 1]);
  }
  expect([...outcomes]).toEqual(expect.arrayContaining(['answered', 'no-session', 'answer-dropped', 'acknowledged']));
});
