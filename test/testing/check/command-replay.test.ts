import { expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import type { Snapshot } from '../../../src/raft/model/snapshot.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { checkCommands, type SentCommand } from '../../../src/testing/check/command-replay.ts';
import { queue } from '../../support/queue-machine.ts';

const ADD = 'queue.add "mail"';

/** Runs a node on one `add` for each sequence number, and returns what a client that got every response would know. */
function runNode(sequences: readonly number[], definition: object = queue) {
  const type = toDefinedType(definition);
  const machine = new SessionMachine(toMachine(type.create()));
  const takeSnapshot = (index: number) =>
    ({ info: { index }, state: concatBytes([...(machine.snapshot() ?? [])]) }) as Snapshot;
  const start = takeSnapshot(0);
  const sent: SentCommand[] = [];
  const entries = sequences.map((sequence, i) => {
    const position = { index: logIndex(i + 1), term: term(1) };
    const place = { session: decodeSessionId(new Uint8Array(16)), sequence, acknowledgedBelow: 1, openedAt: 0 };
    const payload = { kind: 'session', place, timeMs: 1, command: encodeUtf8(ADD) } as const;
    const result = machine.applyInSession(position, payload, 0, 1);
    if (result.type === 'answered' && result.index === position.index)
      sent.push({ client: 0, command: ADD, after: i, result: { index: i + 1, response: decodeUtf8(result.response) } });
    return { ...position, command: encodePayload(payload) };
  });
  const evidence = { start, entries, sent, ends: new Map([['node1', takeSnapshot(entries.length)]]) };
  return { sent, check: (changes = {}) => checkCommands(type, { ...evidence, ...changes }) };
}

it('accepts a log with a retry', () => {
  expect(runNode([1, 1, 2]).check()).toEqual({ lost: [], isLinearizable: true, problem: undefined });
});

it('reports an acknowledged command that the log lacks', () => {
  const { sent } = runNode([1, 2]);

  expect(runNode([1]).check({ sent })).toMatchObject({ lost: [`${ADD} at index 2`], isLinearizable: false });
});

it('reports a doubled command, unless one without a response explains it', () => {
  const { sent, check } = runNode([1, 2]);

  expect(check({ sent: [sent[0]] }).problem).toMatch(/more often than sent, including at index 2/);
  expect(check({ sent: [sent[0], { ...sent[1], result: null }] }).problem).toBeUndefined();
});

it('reports a command that overtakes one that was acknowledged before', () => {
  const { sent, check } = runNode([1, 2]);

  expect(check({ sent: [{ ...sent[0], after: 2 }, sent[1]] }).problem).toMatch(/sent after entry 2/);
});

it.each([
  ['response', () => Math.random(), /at index 1 got .*, but a replay got/],
  ['state', (state: { next: number }) => void Object.assign(state, { next: Math.random() }), /state of node1 differs/],
])('reports a machine with a random %s', (_, add, problem) => {
  expect(runNode([1], { ...queue, commands: { add } }).check().problem).toMatch(problem);
});

it('reports a machine that counts in a variable of its module', () => {
  let count = 0;
  const { check } = runNode([1], { ...queue, commands: { add: () => ++count } });
  // The check runs in a process of its own.
  count = 0;

  expect(check().problem).toMatch(/got .*1}, but a replay got .*2}/);
});
