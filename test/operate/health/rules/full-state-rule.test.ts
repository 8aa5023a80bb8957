import { describe, expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import type { StateSize } from '../../../../src/raft/stats.ts';
import { findProblems, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const MIB = 2 ** 20;

/** The problems if the leader has a state of this size. */
function problems(state: StateSize, isLocal = true) {
  const answers = threeNodes({ 1: { stats: { state } } });
  return findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal });
}

describe('a state', () => {
  it('is full beyond the limit of the leader: keys can be deleted, or all nodes get more memory', () => {
    expect(problems({ bytes: 50 * MIB + 1, bytesMax: 50 * MIB })).toEqual([
      {
        code: 'state-full',
        nodes: ['node1'],
        message: 'The state has reached its limit of 50 MiB, so only deletes are accepted.',
        suggestions: [
          'Find what fills the store: raft kv usage',
          'Delete keys that are no longer needed: raft kv delete KEY',
          'raft cluster down && NODE_OPTIONS=--max-old-space-size=400 raft cluster start   # gives all nodes more memory',
        ],
      },
    ]);
    expect(problems({ bytes: 50 * MIB, bytesMax: 50 * MIB })).toEqual([]);
  });

  it('gets more memory on each machine, if the cluster is not local', () => {
    expect(problems({ bytes: 800 * MIB, bytesMax: 700 * MIB }, false)[0]?.suggestions[2]).toBe(
      'Or start all nodes again with more memory: NODE_OPTIONS=--max-old-space-size=4096',
    );
  });

  it('gets no more memory at the limit for all machines', () => {
    expect(problems({ bytes: 1_025 * MIB, bytesMax: 1_024 * MIB })[0]?.suggestions).toEqual([
      'Find what fills the store: raft kv usage',
      'Delete keys that are no longer needed: raft kv delete KEY',
    ]);
  });
});
