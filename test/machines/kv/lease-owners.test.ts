import { expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { buildRestoredState } from '../../../src/machines/kv/kv-snapshot.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { SCOPE_LEVEL } from '../../../src/raft/model/level.ts';
import { REQUIRE_SCOPES } from '../../../src/raft/service.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { calmCluster, outcomeOf, runUntil, serverOf } from '../../support/sim-scenario.ts';

const GRANT = { op: 'grant', ttlMs: 5_000 };

function createStore(snapshot?: Uint8Array) {
  const machine = new SessionMachine(toMachine(new KvMachine()));
  if (snapshot !== undefined) void machine.restore(snapshot, logIndex(1_000));
  let index = snapshot === undefined ? 0 : 1_000;
  const apply = (command: object, level = SCOPE_LEVEL) =>
    JSON.parse(decodeUtf8(machine.apply(logIndex(++index), encodeUtf8(JSON.stringify(command)), level)));
  return { machine, apply };
}

it('a lease keeps its owner in a snapshot, and in a restored cluster', () => {
  const { machine, apply } = createStore();
  const { lease } = apply({ ...GRANT, scopedCaller: 'ann' });
  apply({ op: 'txn', changes: [{ op: 'put', key: 'a', value: '1' }], lease, scopedCaller: 'ann' });
  const snapshot = concatBytes([...(machine.snapshot() ?? [])]);
  expect(createStore(snapshot).machine.hash()).toBe(machine.hash());

  for (const copy of [snapshot, buildRestoredState(snapshot, logIndex(1_000))].map(createStore)) {
    const release = { op: 'release', lease: copy.apply({ op: 'get', key: 'a' }).lease };
    expect(['bob', 'ann'].map((scopedCaller) => copy.apply({ ...release, scopedCaller }).found)).toEqual([false, true]);
  }
});

it('the owner of a lease is part of the state hash', () => {
  const hashes = [undefined, 'ann', 'bob'].map((scopedCaller) => {
    const { machine, apply } = createStore();
    apply({ ...GRANT, scopedCaller });
    return machine.hash();
  });
  expect(new Set(hashes).size).toBe(3);
});

it('below its level, the owner is an unknown field', () => {
  const { apply } = createStore();
  expect(apply({ ...GRANT, scopedCaller: 'ann' }, SCOPE_LEVEL - 1)).toEqual(apply({ ...GRANT, other: 'ann' }));
});

it('a subclass of the store serves no scoped caller', async () => {
  const { cluster, leader } = await calmCluster(1, { createMachine: () => new (class extends KvMachine {})() });
  expect(await outcomeOf(cluster, serverOf(leader)[REQUIRE_SCOPES]())).toBe('not-permitted');
});

it('a node that does not know the level yet does not call scopes unsupported', async () => {
  const { cluster, leader } = await calmCluster(3);
  for (const node of cluster.nodes) cluster.kill(node);
  cluster.start(leader);
  await runUntil(cluster, 1_000, () => serverOf(leader).isRunning);
  expect(await outcomeOf(cluster, serverOf(leader)[REQUIRE_SCOPES]())).toBe('no-leader');
});
