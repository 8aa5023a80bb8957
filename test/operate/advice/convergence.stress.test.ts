import { describe, expect, it } from 'vitest';
import type { Step } from '../../../src/operate/advice/steps.ts';
import { Operator } from './operator.ts';
import { breakWorld, listFaults } from './world.ts';

/** Every fault and every pair, on one node or on several, in a running cluster and after a crash of all nodes. */
function* listIncidents(isLocal: boolean): Generator<string> {
  const faults = listFaults(isLocal);
  for (const prefix of ['', 'kill.12345 '])
    for (const first of faults) {
      for (const ids of ['1', '12', '123']) yield `${prefix}${first}.${ids}`;
      for (const second of faults) for (const ids of ['1', '2', '23']) yield `${prefix}${first}.1 ${second}.${ids}`;
    }
  // The old cluster has taken writes of its own, or had some that the survivor lacked.
  if (!isLocal)
    yield* [
      'recover.1 start.2345',
      'kill.3 recover.3 start.2',
      'kill.1 kill.5 recover.1 start.2',
      'recover.1 kill.1 start.2',
    ];
}

function* listFailures(isLocal: boolean, size: number, distort?: (steps: readonly Step[]) => readonly Step[]) {
  for (const incident of listIncidents(isLocal)) {
    // The dead node's data is then on another host. To run it there, it needs a new address, which the model lacks.
    if (incident.endsWith('swap.1 die.1')) continue;
    try {
      new Operator(breakWorld(isLocal, size, incident), distort).work();
    } catch (error) {
      yield `${incident}: ${error}`;
    }
  }
}

/**
 * The limit of advice that scans no log: a majority are old copies, and nothing shows that the only newer log is
 * damaged. Its node then rebuilds itself from the others. With five voters, two copies are no majority.
 */
function listBlindSpots(size: number, ...unseenDamage: readonly string[]): readonly string[] {
  return (size === 3 ? ['', 'kill.12345 '] : []).flatMap((prefix) =>
    unseenDamage.map((fault) => `${prefix}${fault}.1 hidden-copy.23: Error: start loses a write`),
  );
}

describe.each([3, 5])('with %i voters, the advice leads from any two faults to a healthy cluster', (size) => {
  it('in a local cluster', () => {
    expect([...listFailures(true, size)]).toEqual(listBlindSpots(size, 'flip-log'));
  });

  it('on hosts', () => {
    expect([...listFailures(false, size)]).toEqual(listBlindSpots(size, 'flip-log', 'flip-state'));
  });
});

const WRONG_RULES: Record<string, readonly [(steps: readonly Step[]) => readonly Step[], string]> = {
  'no check comes before a start': [
    (steps) => steps.filter(({ check }) => check !== 'before-start'),
    'starts a second cluster',
  ],
  'every rejoin is safe': [
    (steps) => steps.map((step) => (step.action === 'rejoin' ? { ...step, risk: 'safe' } : step)),
    'rejoin loses a write',
  ],
  'a dead host has no second choice': [(steps) => steps.filter(({ action }) => action !== 'remove'), 'No step helps'],
  'a recovery comes first': [
    (steps) => steps.toSorted((a, b) => Number(a.action === 'check') - Number(b.action === 'check')),
    'needless decision',
  ],
};

it.each(Object.entries(WRONG_RULES))('finds that %s', (_, [distort, failure]) => {
  for (const found of listFailures(false, 3, distort)) if (found.includes(failure)) return;
  expect.fail(`No run ends with "${failure}"`);
});
