import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex, type SessionId, term } from '../../../src/raft/model/brands.ts';
import { decodePayload, ENTRY_MARK, encodePayload, getEntryFeatureLevel } from '../../../src/raft/model/entry.ts';
import { FORMAT_1_LEVEL } from '../../../src/raft/model/format-1.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import type { ApplyResult } from '../../../src/raft/sessions/session-table.ts';
import { SESSION_LIMITS, type SessionLimits } from '../../../src/raft/sessions/session-table.ts';
import { sessionId } from '../../raft/sessions/sessions.ts';
import { format1Entry } from '../../support/format-1.ts';
import { stateOf } from '../../support/state-of.ts';

/** What f11d6a8, the first release, did with random commands in sessions. */
const SESSIONS: {
  readonly limits: Record<'sessionsMax' | 'commandsMax' | 'sessionAnswerBytesMax' | 'answerBytesMax', number>;
  /** The response to a list of all keys at the end. */
  readonly items: string;
  /** The bytes of each entry after its mark and kind, and the result. */
  readonly steps: readonly (readonly [body: string, result: string])[];
} = recorded('sessions');

/** What its key-value machine did with commands, in this order. */
const COMMANDS: readonly (readonly [command: string, response: string])[] = recorded('commands');

const TIME_MS = Date.UTC(2026, 11, 24);
const HOUR_MS = 3_600_000;

function recorded(name: string) {
  const file = new URL(`../../fixtures/releases/f11d6a8.${name}.json`, import.meta.url);
  return JSON.parse(readFileSync(file, 'utf8'));
}

/** Applies the entries of a log to a machine. */
class Log {
  readonly machine: SessionMachine;
  index = 0;

  constructor(limits: SessionLimits = SESSION_LIMITS) {
    this.machine = new SessionMachine(toMachine(new KvMachine()), limits);
  }

  apply(command: Uint8Array): string {
    const payload = decodePayload(command);
    const index = logIndex(++this.index);
    if (payload.kind === 'noop') this.machine.switchSessionRules(index, getEntryFeatureLevel(payload));
    if (payload.kind !== 'session') return payload.kind;
    const entry = { index, term: term(1 + Math.floor(index / 100)) };
    return describeAnswer(this.machine.applyInSession(entry, payload, getEntryFeatureLevel(payload)));
  }

  /** A leader of this version begins its term. */
  begin(): void {
    this.apply(encodePayload({ kind: 'noop', timeMs: TIME_MS }));
  }

  /** Applies a command as this version writes it. */
  send(session: SessionId, sequence: number, openedAt: number): string {
    const place = { session, sequence, acknowledgedBelow: 1, openedAt };
    return this.apply(encodePayload({ kind: 'session', place, timeMs: TIME_MS, command: encodeUtf8('put k late') }));
  }
}

function describeAnswer(answer: ApplyResult): string {
  if (answer.type === 'answered') return `${answer.index}.${answer.term} ${decodeUtf8(answer.response)}`;
  const { refusal } = answer;
  return 'index' in refusal ? `${refusal.reason} ${refusal.index}.${refusal.term}` : refusal.reason;
}

describe('entries of format 1', () => {
  it('are applied, answered and refused as by the release that wrote them', () => {
    const { limits } = SESSIONS;
    const log = new Log({
      sessionsMax: limits.sessionsMax,
      commandsPerSessionMax: limits.commandsMax,
      responseBytesPerSessionMax: limits.sessionAnswerBytesMax,
      totalResponseBytesMax: limits.answerBytesMax,
    });
    const results = SESSIONS.steps.map(([body]) =>
      log.apply(concatBytes([ENTRY_MARK, Uint8Array.of(3), Buffer.from(body, 'base64')])),
    );
    expect(results).toEqual(SESSIONS.steps.map(([, result]) => result));
    expect(decodeUtf8(log.machine.apply(logIndex(log.index + 1), encodeUtf8('{"op":"list"}'), FORMAT_1_LEVEL))).toBe(
      SESSIONS.items,
    );
    for (const refusal of ['no-session', 'acknowledged', 'answer-dropped', 'sessions-full', 'commands-full'])
      expect(results.some((result) => result.startsWith(refusal))).toBe(true);
  });

  it('are in no snapshot until a leader of this version has begun its term', () => {
    const log = new Log();
    log.apply(encodePayload({ kind: 'noop' }));
    expect([log.machine.canSnapshot, log.machine.snapshot()]).toEqual([false, undefined]);
    log.begin();
    expect(log.machine.canSnapshot).toBe(true);
    expect(log.machine.snapshot()).toBeDefined();
  });

  it('leave the sessions that are in use to this version, which opens no other one again', () => {
    const log = new Log();
    const [idle, late, used] = [1, 2, 3].map(sessionId) as [SessionId, SessionId, SessionId];
    const command = 'put k v';
    log.apply(format1Entry({ session: idle, sequence: 1, logTimeMs: 900, command }));
    log.apply(format1Entry({ session: used, sequence: 1, logTimeMs: 2 * HOUR_MS, command }));
    const refused = { session: late, sequence: 1, logTimeMs: 2 * HOUR_MS, openedAtMs: 900, command };
    expect(log.apply(format1Entry(refused))).toBe('no-session');
    log.begin();
    // The client repeats the log time at which it opened the session. By now, that could also be an index.
    log.index = 1_000;
    const restored = new Log();
    void restored.machine.restore(stateOf(log.machine), logIndex(log.index));
    restored.index = log.index;
    for (const each of [log, restored]) {
      expect(each.send(idle, 1, 900)).toBe('acknowledged');
      expect(each.send(late, 1, 900)).toBe('acknowledged');
      expect(each.send(used, 1, 2 * HOUR_MS)).toBe('2.1 {"ok":true,"index":2}');
      expect(each.send(used, 2, 2 * HOUR_MS)).toMatch(/^1004\./);
      expect(each.send(sessionId(4), 1, 3)).toBe('no-session');
      expect(each.send(sessionId(4), 1, 4)).toMatch(/^1006\./);
    }
  });
});

describe('a key-value command of format 1', () => {
  it('has the effect and the response that it had', () => {
    const machine = new KvMachine();
    const responses = COMMANDS.map(([command], i) =>
      decodeUtf8(machine.apply(logIndex(i + 1), encodeUtf8(command), FORMAT_1_LEVEL)),
    );
    expect(responses).toEqual(COMMANDS.map(([, response]) => response));
  });
});
