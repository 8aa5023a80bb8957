import { describe, expect, it } from 'vitest';
import { logIndex } from '../../../../src/raft/model/brands.ts';
import { StateHashes } from '../../../../src/raft/runtime/telemetry/state-hashes.ts';
import { helloOf } from '../../transport/hellos.ts';

/** A node whose state has the hash 7 at each interval, up to `intervals`. */
function node(intervals: number): StateHashes {
  const hashes = new StateHashes({ hash: () => 7 }, { info: () => {}, warn: () => {} });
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
