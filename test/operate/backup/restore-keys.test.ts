import { expect, it } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { compareKeys } from '../../../src/operate/backup/restore-keys.ts';
import { INDEX_ZERO, logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import type { Snapshot } from '../../../src/raft/model/snapshot.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';

function stateAfter(commands: readonly string[], clusterId = 'a'): Snapshot {
  const machine = new SessionMachine(toMachine(new KvMachine()));
  for (const [i, command] of commands.entries()) machine.apply(logIndex(i + 1), encodeUtf8(command));
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters: [] }) };
  const info = { clusterId, index: logIndex(commands.length), term: term(1), timeMs: null, configuration };
  return { info, state: concatBytes([...(machine.snapshot() ?? [])]), bytes: 0 };
}

const SAVED = ['put a 1', 'put b 2'];

it.each([
  ['a later state', stateAfter([...SAVED, 'delete a', 'put c 3']), false],
  ['another id', stateAfter(SAVED, 'b'), true],
  ['the same id and a shorter log', stateAfter(['put a 1']), true],
  ['the same id and other writes', stateAfter(['put a 1', 'put x 2', 'put c 3']), true],
])('a restore knows whether the live cluster is another one: %s', (_, live, isOtherCluster) => {
  expect(compareKeys(stateAfter(SAVED), live, 'c')).toMatchObject({ isOtherCluster });
});

it("a restore leaves the record of a job's last run alone, unless the prefix names it", () => {
  const [saved, live] = [stateAfter(SAVED), stateAfter([...SAVED, 'put raft/last-run/job now'])];
  expect(['', 'raft/'].map((prefix) => compareKeys(saved, live, prefix).changes.length)).toEqual([0, 1]);
});
