import { describe, expect, it } from 'vitest';
import { KvMachine } from '../../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../../src/machines/to-machine.ts';
import { logIndex } from '../../../../src/raft/model/brands.ts';
import { StateHashes } from '../../../../src/raft/state-hashes.ts';
import { helloOf } from '../../transport/hellos.ts';

/** A node whose state has the hash 7 at each interval, up to `intervals`. */
function node(intervals: number): StateHashes {
  const hashes = new StateHashes({ hash: () => 7, isHashCheap: false }, { info: () => {}, warn: () => {} });
  for (let index = 1; index <= intervals * 1_024; index++) hashes.onEntryApplied(logIndex(index));
  return hashes;
}

/** What node 2 says about its own state, in its life `run`. */
function peer(run: string, ...hashes: readonly number[]) {
  const stateHashes = hashes.map((hash, i) => [logIndex((i + 1) * 1_024), hash] as const);
  return helloOf('2', { run, stateHashes });
}

describe('the states of two nodes that differ', () => {
  it('are reported with the interval in which that began', () => {
    const own = node(4);
    own.compare(peer('first', 7, 7, 8, 9));

    expect(own.differences).toEqual([{ id: '2', after: 2_048, through: 3_072 }]);
  });

  it('are forgotten once they are equal again', () => {
    const own = node(4);
    own.compare(peer('first', 7, 8));
    own.compare(peer('first', 7, 8, 7));

    expect(own.differences).toEqual([]);
  });

  it('are forgotten when the other node has started again', () => {
    const own = node(4);
    own.compare(peer('first', 7, 8));
    own.compare(peer('second'));

    expect(own.differences).toEqual([]);
  });
});

describe('a store', () => {
  /** An empty store, whose hash is 0. */
  function createStore(lastApplied: number, machine = new KvMachine()): StateHashes {
    const hashes = new StateHashes(toMachine(machine), { info: () => {}, warn: () => {} });
    for (let index = 1; index <= lastApplied; index++) hashes.onEntryApplied(logIndex(index));
    return hashes;
  }

  function createHello(hashes: Record<number, number>) {
    const stateHashes = Object.entries(hashes).map(([index, hash]) => [logIndex(Number(index)), hash] as const);
    return helloOf('2', { stateHashes });
  }

  it('sends its latest hash after the regular ones, which are all that release 0.5.0 can compare', () => {
    expect(createStore(2_100).recentHashes.map(([index]) => index)).toEqual([1_024, 2_048, 2_100]);
  });

  it('keeps its verdict while the peer is ahead', () => {
    const [differing, repaired] = [createStore(1_100), createStore(1_100)];
    for (const latest of [1_090, 1_101]) {
      differing.compare(createHello({ 1024: 0, [latest]: 8 }));
      repaired.compare(createHello({ 1024: 8, [latest]: 0 }));
    }
    expect(differing.differences).toEqual([{ id: '2', after: 1_024, through: 1_090 }]);
    expect(repaired.differences).toEqual([]);
  });

  it('ignores the latest hash of a peer that is far behind', () => {
    const own = createStore(5_000);
    own.compare(createHello({ 5: 8 }));
    expect(own.differences).toEqual([]);
  });

  it('with a hash of its own is hashed only at the regular interval', () => {
    let calls = 0;
    class Costly extends KvMachine {
      override hash(): number {
        return ++calls;
      }
    }
    expect(createStore(1_100, new Costly()).recentHashes).toEqual([[1_024, 1]]);
    expect(calls).toBe(1);
  });
});
