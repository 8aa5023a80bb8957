import { expect, it } from 'vitest';
import { scaled } from '../../support/scale.ts';
import {
  ClusterModel,
  type Exception,
  hasReplacedVoter,
  hasReusedIdentity,
  isComplete,
  listWritableClusters,
  type Setup,
  type Step,
  type World,
} from './cluster-model.ts';

interface State {
  readonly world: World;
  readonly history: string;
  /** The states that lead here without a fault. */
  readonly sources: State[];
  isFinal: boolean;
}

/** Visits every state that the nodes can reach with up to `faultsMax` crashes, wipes, damaged volumes and demotions. */
function enumerate(setup: Setup, faultsMax: number): readonly State[] {
  const model = new ClusterModel(setup);
  const states = new Map<string, State>();
  let layer: State[] = [];
  const visit = ({ label, world }: Step, from?: State) => {
    const key = JSON.stringify(world);
    const known = states.get(key);
    if (known !== undefined) return known;
    const state: State = { world, history: `${from?.history ?? ''}${label}\n`, sources: [], isFinal: false };
    states.set(key, state);
    layer.push(state);
    return state;
  };
  visit({ label: 'all nodes are empty', world: model.start() });
  for (let faults = 0; ; faults++) {
    for (const state of layer) {
      const steps = model.listSteps(state.world);
      state.isFinal = steps.length === 0;
      for (const step of steps) visit(step, state).sources.push(state);
    }
    if (faults === faultsMax) return [...states.values()];
    const previous = layer;
    layer = [];
    for (const state of previous) for (const fault of model.listFaults(state.world)) visit(fault, state);
  }
}

/** Returns the states from which the nodes, left alone, never come to rest. */
function listEndless(states: readonly State[]): readonly State[] {
  const ending = new Set(states.filter(({ isFinal }) => isFinal));
  for (const { sources } of ending) for (const source of sources) ending.add(source);
  return states.filter((state) => !ending.has(state));
}

const MAJORITY: Exception = 'a majority of nodes lose their volumes';
const ALL_INITIAL: Exception = 'all initial members lose their volumes';
const FIRST: Exception = 'the first member loses its volume during the bootstrap';
const SOLE: Exception = 'a sole initial member needs --join to find the others';
const DEMOTED: Exception = 'a demoted node loses its volume during a rejoin';

/** `exceptions` are exactly those of the histories in which a node never gets its role. */
type Case = Setup & { readonly faultsMax: number; readonly exceptions: readonly Exception[] };

const QUICK_CASES: readonly Case[] = [
  { nodeCount: 1, initialCount: 1, hasJoin: false, faultsMax: 3, exceptions: [MAJORITY, SOLE] },
  { nodeCount: 2, initialCount: 1, hasJoin: false, faultsMax: 2, exceptions: [MAJORITY, ALL_INITIAL, SOLE] },
  { nodeCount: 2, initialCount: 1, hasJoin: true, faultsMax: 2, exceptions: [MAJORITY] },
  { nodeCount: 2, initialCount: 2, hasJoin: false, faultsMax: 3, exceptions: [MAJORITY, FIRST, DEMOTED] },
  { nodeCount: 3, initialCount: 2, hasJoin: false, faultsMax: 1, exceptions: [MAJORITY, FIRST] },
  { nodeCount: 3, initialCount: 3, hasJoin: false, faultsMax: 1, exceptions: [FIRST] },
  {
    nodeCount: 2,
    initialCount: 2,
    hasJoin: false,
    chosenId: 'c',
    faultsMax: 3,
    exceptions: [MAJORITY, FIRST, DEMOTED],
  },
  { nodeCount: 3, initialCount: 3, hasJoin: false, chosenId: 'c', faultsMax: 1, exceptions: [FIRST] },
];

/** Each has over 100,000 states. */
const LONG_CASES: readonly Case[] = [
  { nodeCount: 3, initialCount: 1, hasJoin: false, faultsMax: 1, exceptions: [MAJORITY, ALL_INITIAL, SOLE] },
  { nodeCount: 3, initialCount: 1, hasJoin: true, faultsMax: 1, exceptions: [MAJORITY] },
  { nodeCount: 3, initialCount: 3, hasJoin: false, faultsMax: 2, exceptions: [MAJORITY, FIRST] },
];

it.each([...QUICK_CASES, ...LONG_CASES.slice(0, scaled(0, LONG_CASES.length))])(
  '$nodeCount nodes, $initialCount of them initial, --join $hasJoin, --cluster-id $chosenId, up to $faultsMax faults: one cluster, and each node in its role',
  ({ faultsMax, exceptions, ...setup }) => {
    const states = enumerate(setup, faultsMax);
    const split = states.filter(({ world }) => listWritableClusters(world).length > 1);
    const incomplete = states.filter(({ world, isFinal }) => isFinal && !isComplete(world));

    expect(
      split.find(({ world }) => !world.exceptions.includes(ALL_INITIAL))?.history,
      'two clusters accept writes',
    ).toBeUndefined();
    expect(split.find(({ isFinal }) => isFinal)?.history, 'two clusters accept writes for good').toBeUndefined();
    expect(states.find(({ world }) => hasReusedIdentity(world))?.history, 'a wiped node votes again').toBeUndefined();
    // With one cluster id, the volumes of two bootstraps would count each other's votes.
    expect(states.find(({ world }) => hasReplacedVoter(world))?.history, 'a vote counts twice').toBeUndefined();
    expect(listEndless(states)[0]?.history, 'the nodes never come to rest').toBeUndefined();
    expect(
      incomplete.find(({ world }) => world.exceptions.length === 0)?.history,
      'a node lacks its role',
    ).toBeUndefined();
    expect(new Set(incomplete.flatMap(({ world }) => world.exceptions))).toEqual(new Set(exceptions));
  },
);
