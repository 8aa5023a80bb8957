import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { EchoMachine } from '../../../src/machines/echo-machine.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { createSessionRefusalError, SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { scaled } from '../../support/scale.ts';
import { stateOf } from '../../support/state-of.ts';
import { describeAnswer, Replica, type Sent, SMALL_LIMITS, sessionId } from './sessions.ts';

describe('a command that comes again', () => {
  it('is answered as it was the first time, with the entry of the first time, and not applied again', () => {
    const replica = new Replica();
    expect(replica.say({ sequence: 1 })).toBe('1:1/1 @1.1');
    expect(replica.say({ sequence: 2 })).toBe('2:1/2 @2.1');
    expect(replica.say({ sequence: 1 })).toBe('1:1/1 @1.1');
    expect(replica.recorder.commands).toEqual(['1/1', '1/2']);
  });

  it('is not applied again after a restore, by whichever node', () => {
    const before = new Replica();
    before.say({ sequence: 1 });
    const after = new Replica(SMALL_LIMITS, before);
    expect(after.say({ sequence: 1 })).toBe('1:1/1 @1.1');
    expect(after.recorder.commands).toEqual(['1/1']);
    before.say({ sequence: 1 });
    expect(stateOf(after.machine)).toEqual(stateOf(before.machine));
  });

  it('may come before those that were sent earlier, and each is applied once', () => {
    const replica = new Replica();
    for (const sequence of [3, 1, 3, 2, 1]) replica.say({ sequence });
    expect(replica.recorder.commands).toEqual(['1/3', '1/1', '1/2']);
  });

  it('is refused once its client has acknowledged its answer, and takes no room any more', () => {
    const replica = new Replica();
    replica.say({ sequence: 1 });
    expect(replica.say({ sequence: 2, acknowledgedBelow: 2 })).toBe('2:1/2 @2.1');
    expect(replica.say({ sequence: 1 })).toBe('acknowledged');
    expect(replica.recorder.commands).toEqual(['1/1', '1/2']);
  });

  it('is applied each time where it is in no session', () => {
    const { machine, recorder } = new Replica();
    machine.apply(logIndex(1), encodeUtf8('a'));
    machine.apply(logIndex(2), encodeUtf8('a'));
    expect(recorder.commands).toEqual(['a', 'a']);
  });
});

describe('a session', () => {
  it('opens with any of its commands, if its client had read an index that exists', () => {
    const replica = new Replica();
    expect(replica.say({ session: 1, sequence: 2, openedAt: 0 })).toBe('1:1/2 @1.1');
    expect(replica.say({ session: 2, sequence: 1, openedAt: 2 })).toBe('no-session');
    expect(replica.say({ session: 2, sequence: 1, openedAt: 2 })).toBe('2:2/1 @3.1');
  });

  it('takes the place of the least recently used one, which no late copy opens again', () => {
    const before = new Replica();
    for (const session of [1, 2, 3, 1]) before.say({ session, sequence: 1 });
    expect(before.say({ session: 4, sequence: 1, openedAt: 4 })).toBe('4:4/1 @5.1');
    for (const replica of [before, new Replica(SMALL_LIMITS, before)]) {
      expect(replica.say({ session: 2, sequence: 1 })).toBe('no-session');
      expect(replica.say({ session: 1, sequence: 1 })).toBe('1:1/1 @1.1');
      expect(replica.recorder.commands).toEqual(['1/1', '2/1', '3/1', '4/1']);
    }
  });

  it('has as many commands under way as may be kept, and goes on when they are acknowledged', () => {
    const replica = new Replica();
    for (const sequence of [1, 2, 3, 4]) replica.say({ sequence });
    expect(replica.say({ sequence: 5 })).toBe('commands-full');
    expect(replica.say({ sequence: 5, acknowledgedBelow: 2 })).toBe('5:1/5 @6.1');
    expect(replica.recorder.commands).toEqual(['1/1', '1/2', '1/3', '1/4', '1/5']);
  });
});

describe('answers that take too much room', () => {
  it('are dropped within a session, the oldest first; what was applied is not applied again', () => {
    const replica = new Replica();
    for (const sequence of [1, 2, 3]) replica.say({ sequence, command: 'x'.repeat(14) });
    const again = replica.send({ sequence: 1 });
    expect(again).toEqual({ type: 'refused', refusal: { reason: 'answer-dropped', index: 1, term: 1 } });
    expect(replica.say({ sequence: 2 })).toBe(`2:${'x'.repeat(14)} @2.1`);
    expect(replica.recorder.commands).toHaveLength(3);
  });

  it('are dropped over all sessions, the oldest first, also after a restore', () => {
    const before = new Replica();
    const command = 'x'.repeat(14);
    before.say({ session: 2, sequence: 1, command });
    before.say({ session: 1, sequence: 1, command });
    before.say({ session: 2, sequence: 2, command });
    const after = new Replica(SMALL_LIMITS, before);
    for (const replica of [before, after]) {
      replica.say({ session: 3, sequence: 1, command });
      expect(replica.say({ session: 2, sequence: 1 })).toBe('answer-dropped');
      expect(replica.say({ session: 1, sequence: 1 })).toBe(`2:${command} @2.1`);
    }
    expect(stateOf(after.machine)).toEqual(stateOf(before.machine));
  });

  it('are dropped at once where one alone is too much', () => {
    const replica = new Replica();
    expect(replica.say({ sequence: 1, command: 'x'.repeat(50) })).toContain('xxx');
    expect(replica.say({ sequence: 1 })).toBe('answer-dropped');
  });

  it('are copies: a machine that uses its bytes again changes none of them', () => {
    const bytes = encodeUtf8('first');
    const echo = new EchoMachine();
    const machine = new SessionMachine(
      toMachine({
        ...echo,
        query: echo.query,
        snapshot: echo.snapshot,
        restore: echo.restore,
        apply: () => bytes,
      }),
    );
    const place = { session: sessionId(1), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
    const position = { index: logIndex(1), term: term(1) };
    machine.applyInSession(position, { place, command: encodeUtf8('a') });
    bytes.fill(0);
    const again = machine.applyInSession({ ...position, index: logIndex(2) }, { place, command: encodeUtf8('a') });
    expect(describeAnswer(again)).toBe('first @1.1');
  });
});

/** What a client is told, and whether it may have been done before, stands in the code. */
describe('a refusal', () => {
  it.each([
    ['no-session', 'session-expired'],
    ['acknowledged', 'session-expired'],
    ['commands-full', 'too-many'],
  ] as const)('for the reason %s is reported as %s', (reason, code) => {
    expect(createSessionRefusalError({ reason }).code).toBe(code);
  });

  it('for an answer that is gone says which entry the command became', () => {
    const error = createSessionRefusalError({ reason: 'answer-dropped', index: logIndex(12), term: term(3) });
    expect(error.code).toBe('session-expired');
    expect(error.message).toContain('was applied as entry 12 of term 3');
  });
});

describe('a snapshot', () => {
  it('that is cut anywhere, or is another, is refused, and changes nothing', () => {
    const replica = new Replica();
    replica.say({ session: 1, sequence: 1 });
    replica.say({ session: 2, sequence: 1, command: 'x'.repeat(50) });
    const snapshot = stateOf(replica.machine);
    const machine = snapshot.length - encodeUtf8(JSON.stringify(replica.recorder.commands)).length;
    for (let length = 0; length < machine; length++) {
      expect(() => replica.machine.restore(snapshot.subarray(0, length), logIndex(9))).toThrow(RaftError);
    }
    expect(() => replica.machine.restore(encodeUtf8('something else entirely'), logIndex(9))).toThrow(
      /Could not read the snapshot/,
    );
    expect(stateOf(replica.machine)).toEqual(snapshot);
  });

  it('of the key-value machine that is damaged leaves the sessions as they were', () => {
    const machine = new SessionMachine(toMachine(new KvMachine()));
    const before = stateOf(machine);
    expect(() => machine.restore(before.subarray(0, before.length - 1), logIndex(9))).toThrow(RaftError);
    expect(stateOf(machine)).toEqual(before);
  });
});

/** A client opens its next session, or a command of any session so far comes, perhaps a late copy. */
const step = fc.oneof(
  fc.constant('open' as const),
  fc.record({
    session: fc.nat(),
    sequence: fc.integer({ min: 1, max: 4 }),
    acknowledged: fc.oneof({ weight: 3, arbitrary: fc.constant(1) }, fc.integer({ min: 1, max: 4 })),
    commandBytes: fc.integer({ min: 0, max: 30 }),
  }),
);

const history = fc.array(step, { maxLength: 120 }).map((steps): readonly Required<Sent>[] => {
  const entries: Required<Sent>[] = [];
  const openedAt = [0];
  for (const each of steps) {
    if (each === 'open') {
      openedAt.push(entries.length);
      continue;
    }
    const { sequence, acknowledged, commandBytes } = each;
    const session = each.session % openedAt.length;
    const command = `${session}/${sequence}/${'x'.repeat(commandBytes)}`;
    const acknowledgedBelow = Math.min(acknowledged, sequence);
    entries.push({ session, sequence, acknowledgedBelow, openedAt: openedAt[session] ?? 0, command });
  }
  return entries;
});

describe('in any history of copies, new sessions and lack of room', () => {
  it('every command is applied at most once, and all replicas say and keep the same', async () => {
    await fc.assert(
      fc.property(history, fc.array(fc.nat(119)), (entries, restores) => {
        const steady = new Replica();
        let restored = new Replica();
        entries.forEach((entry, at) => {
          if (restores.includes(at)) restored = new Replica(SMALL_LIMITS, restored);
          expect(restored.send(entry)).toEqual(steady.send(entry));
        });
        expect(stateOf(restored.machine)).toEqual(stateOf(steady.machine));
        const applied = steady.recorder.commands.map((command) => command.split('/', 2).join('/'));
        expect(applied).toHaveLength(new Set(applied).size);
      }),
      { numRuns: scaled(400, 2_000) },
    );
  });

  it('a new client is refused only if as many other sessions as there is room for were used meanwhile', async () => {
    await fc.assert(
      fc.property(history, (entries) => {
        const replica = new Replica();
        entries.forEach((entry, at) => {
          const isNew = !entries.slice(0, at).some(({ session }) => session === entry.session);
          const meanwhile = new Set(entries.slice(entry.openedAt, at).map(({ session }) => session));
          const said = replica.say(entry);
          if (isNew && meanwhile.size < SMALL_LIMITS.sessionsMax) expect(said).not.toBe('no-session');
        });
      }),
      { numRuns: scaled(400, 2_000) },
    );
  });

  it('an answer is that of the first copy, whatever a later one asks for', async () => {
    await fc.assert(
      fc.property(history, (entries) => {
        const replica = new Replica();
        const first = new Map<string, string>();
        for (const entry of entries) {
          const answer = replica.send(entry);
          if (answer.type === 'refused') continue;
          const key = `${entry.session}/${entry.sequence}`;
          const said = describeAnswer(answer);
          expect(first.get(key) ?? said).toBe(said);
          first.set(key, said);
        }
      }),
      { numRuns: scaled(200, 1_000) },
    );
  });
});

it('refuses a snapshot that a machine in JavaScript returns as text', () => {
  const machine = Object.assign(new EchoMachine(), { snapshot: () => '[1]', restore: () => {} });

  expect(() => [...(new SessionMachine(toMachine(machine)).snapshot() ?? [])]).toThrow('snapshot failed: it gave text');
});
