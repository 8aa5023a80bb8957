import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex, type SessionId, term } from '../../../src/raft/model/brands.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import type { ApplyResult, SessionLimits } from '../../../src/raft/sessions/session-table.ts';
import type { StateMachine } from '../../../src/raft/state-machine.ts';
import { stateOf } from '../../support/state-of.ts';

/** Small, so that a short scenario reaches all of them. */
export const SMALL_LIMITS: SessionLimits = {
  sessionsMax: 3,
  commandsPerSessionMax: 4,
  responseBytesPerSessionMax: 40,
  totalResponseBytesMax: 60,
};

/** Remembers every command that it was given, and answers with their number and the command. */
export class Recorder implements StateMachine {
  commands: string[] = [];

  apply(_index: number, command: Uint8Array): Uint8Array {
    this.commands.push(decodeUtf8(command));
    return concatBytes([encodeUtf8(`${this.commands.length}:`), command]);
  }

  query(query: Uint8Array): Uint8Array {
    return query;
  }

  snapshot(): Iterable<Uint8Array> {
    return [encodeUtf8(JSON.stringify(this.commands))];
  }

  restore(snapshot: Uint8Array): void {
    this.commands = JSON.parse(decodeUtf8(snapshot));
  }
}

export function sessionId(n: number): SessionId {
  const bytes = new Uint8Array(16);
  new DataView(bytes.buffer).setUint32(12, n);
  return decodeSessionId(bytes);
}

/** A command of a test: session 1, acknowledging nothing, opened at 0, unless it says otherwise. */
export interface Sent {
  readonly session?: number;
  readonly sequence: number;
  readonly acknowledgedBelow?: number;
  readonly openedAt?: number;
  readonly command?: string;
}

/** One node's machine, to which the entries of a log come one after the other. */
export class Replica {
  readonly recorder = new Recorder();
  readonly machine: SessionMachine;
  #index = 0;

  constructor(limits: SessionLimits = SMALL_LIMITS, restored?: Replica) {
    this.machine = new SessionMachine(toMachine(this.recorder), limits);
    if (restored === undefined) return;
    void this.machine.restore(stateOf(restored.machine), logIndex(restored.#index));
    this.#index = restored.#index;
  }

  send(sent: Sent): ApplyResult {
    const { session = 1, sequence, acknowledgedBelow = 1, openedAt = 0 } = sent;
    const index = logIndex(++this.#index);
    const command = encodeUtf8(sent.command ?? `${session}/${sequence}`);
    const place = { session: sessionId(session), sequence, acknowledgedBelow, openedAt };
    return this.machine.applyInSession({ index, term: term(1) }, { place, command });
  }

  /** What a client is told: the answer, or why there is none. */
  say(sent: Sent): string {
    return describeAnswer(this.send(sent));
  }
}

export function describeAnswer(answer: ApplyResult): string {
  return answer.type === 'refused'
    ? answer.refusal.reason
    : `${decodeUtf8(answer.response)} @${answer.index}.${answer.term}`;
}
