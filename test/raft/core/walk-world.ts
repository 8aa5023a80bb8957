// The cluster on which a random walk plays, and what the walk has chosen to do to it.

import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextChance, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import type { NodeId } from '../../../src/raft/model/brands.ts';
import { describeEffects } from './describe.ts';
import { Invariants } from './invariants.ts';
import { randomPast } from './past.ts';
import { type InTransit, Sandbox, type SandboxNode, sandboxId } from './sandbox.ts';
import { Coverage, FAULTS, FEATURES, type Topic } from './walk-coverage.ts';

export interface World {
  readonly box: Sandbox;
  readonly invariants: Invariants;
  readonly coverage: Coverage;
  readonly prng: Prng;
  readonly ids: readonly NodeId[];
  /** The faults and features that this walk uses. It leaves the others out, which would crowd them. */
  readonly topics: ReadonlySet<Topic>;
  /** The one node whose disk may lose what was acknowledged; the others must make up for it. */
  readonly victim: NodeId | undefined;
  /** Messages that arrive much later, unless their receiver or sender is wiped first. */
  readonly delayed: InTransit[];
  /** Exits that a node has not noticed yet. The peer may be running again by the time it does. */
  readonly lateHints: { readonly to: NodeId; readonly peer: NodeId }[];
  /** Nodes whose disk finishes nothing until the stall ends. */
  readonly stalled: Set<NodeId>;
  readonly withLostFiles: Set<NodeId>;
  proposals: number;
}

const CLUSTER_SIZES = [1, 2, 3, 3, 3, 3, 4, 5, 5];

export function createWorld(seed: number, note?: (line: string) => void): World {
  const prng = createPrng(seed);
  const topics = new Set([...pickSome(prng, FAULTS), ...pickSome(prng, FEATURES)]);
  const hasVictim = topics.has('damage') || topics.has('wipes');
  const size = Math.max(pick(prng, CLUSTER_SIZES), hasVictim ? 3 : 1);
  const spares = topics.has('joint') || topics.has('learners') ? nextInteger(prng, 1, 3) : 0;
  const ids = Array.from({ length: size + spares }, (_, i) => sandboxId(String(i + 1)));
  const initial = ids.slice(0, size);
  const [invariants, coverage] = [new Invariants(), new Coverage()];
  const box = new Sandbox({
    ids: initial,
    spare: ids.slice(size),
    idleHeartbeatMs: 25,
    appendsInFlightMax: nextInteger(prng, 1, 3),
    windowBytesMax: nextChance(prng, 0.5) ? 1 : 1024 * 1024,
    appendEntriesMax: pick(prng, [1, 1, 2, 4]),
    keepsCommitHints: nextChance(prng, 0.5),
    remembersPeers: true,
    seed: String(seed),
    observer: {
      receives: (node, input) => {
        invariants.receives(node, input);
        coverage.recordInput(node, input);
      },
      stepped: (node, effects, isWaiting) => {
        if (note !== undefined) for (const line of describeEffects(node.id, effects, isWaiting)) note(line);
        invariants.stepped(node, effects);
        coverage.recordEffects(effects);
        if (isWaiting) coverage.record(world.stalled.has(node.id) ? 'slow writes' : 'pending writes');
      },
      written: (node, write) => invariants.written(node, write),
      sent: (node, outgoing) => invariants.sent(node, outgoing),
    },
  });
  const victim = hasVictim ? pick(prng, initial) : undefined;
  const faults = { delayed: [], lateHints: [], stalled: new Set<NodeId>(), withLostFiles: new Set<NodeId>() };
  const world: World = { box, invariants, coverage, prng, ids, topics, victim, ...faults, proposals: 0 };
  if (nextChance(prng, 0.7)) for (const [id, durable] of randomPast(prng, initial)) box.given(id, durable);
  // The tail that a past has left on one node would otherwise be gone after the first election.
  if (nextChance(prng, 0.5)) box.isolated.add(pick(prng, initial));
  return world;
}

export function tick({ box, withLostFiles }: World, id: NodeId, elapsedMs: number): void {
  box.input(id, { type: 'tick', elapsedMs, hasLostFiles: withLostFiles.has(id) });
}

/** Some of the nodes. The victim is among them only if the others have a majority without it. */
export function pickVoters({ prng, ids, victim }: World): readonly NodeId[] {
  const voters = ids.filter(() => nextChance(prng, 0.5));
  return voters.length >= 3 ? voters : voters.filter((id) => id !== victim);
}

export function listUpNodes({ box }: World): readonly SandboxNode[] {
  return [...box.nodes.values()].filter(({ isUp }) => isUp);
}

export function listLeaders(world: World): readonly SandboxNode[] {
  return listUpNodes(world).filter(({ core }) => core.role === 'leader');
}

export function pick<T>(prng: Prng, from: readonly T[]): T {
  return requirePresent(from[nextInteger(prng, 0, from.length - 1)], 'a choice');
}

/** Mostly two or three, and now and then all. */
function pickSome<T>(prng: Prng, from: readonly T[]): readonly T[] {
  const rest = [...from];
  const count = pick(prng, [1, 2, 2, 2, 3, 3, 3, 4, from.length]);
  return Array.from({ length: count }, () => rest.splice(nextInteger(prng, 0, rest.length - 1), 1)).flat();
}
