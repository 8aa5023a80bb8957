// Counts which faults and features have really met in a random walk. Choosing both for a walk would prove nothing.

import type { Effects } from '../../../src/raft/core/effects.ts';
import { hasLeaderJustExited } from '../../../src/raft/core/extensions/leader-exit.ts';
import type { Input } from '../../../src/raft/core/inputs.ts';
import { decodeConfigurationEntry, type Entry } from '../../../src/raft/model/entry.ts';
import type { SandboxSnapshot } from './disk.ts';
import type { SandboxNode } from './sandbox.ts';

export const FAULTS = [
  'loss',
  'delay',
  'crashes',
  'slow writes',
  'pending writes',
  'damage',
  'wipes',
  'false hints',
] as const;
export const FEATURES = ['transfers', 'joint', 'learners', 'reads', 'snapshots', 'truncations'] as const;

export type Topic = (typeof FAULTS)[number] | (typeof FEATURES)[number];

/** States that take several steps in the right order, so that a meeting of two topics does not imply them. */
export const SITUATIONS = [
  'a follower learns that its leader has exited',
  'a node refuses a worse candidate',
  'a node wins an election after an exit',
  'a snapshot replaces conflicting entries that are still being written',
  'a snapshot ends below entries that are still being written',
] as const;

export type Situation = (typeof SITUATIONS)[number];

/** Two things meet if they happen within so many actions of a walk. */
const MEETING_ACTIONS = 10;

export function namePair(a: Topic, b: Topic): string {
  return [a, b].sort().join(' with ');
}

export class Coverage {
  readonly pairs = new Set<string>();
  readonly situations = new Set<Situation>();
  /** The number of the walk's current action. */
  action = 0;
  /** How often something has begun that a fault or another feature could disturb. */
  milestones = 0;
  readonly #lastActions = new Map<Topic, number>();
  #isVoteAfterExit = false;
  /** The entries that a node was writing when it received a snapshot. */
  #unwritten: readonly Entry[] = [];

  record(topic: Topic): void {
    if (this.#lastActions.get(topic) === this.action) return;
    this.#lastActions.set(topic, this.action);
    for (const [other, action] of this.#lastActions)
      if (other !== topic && this.action - action <= MEETING_ACTIONS) this.pairs.add(namePair(topic, other));
  }

  /** Call this before the node takes the input. */
  recordInput({ core, writes }: SandboxNode, input: Input): void {
    const isVote = input.type === 'receive' && input.message.type === 'requestVoteResponse';
    this.#isVoteAfterExit = isVote && hasLeaderJustExited(core);
    if (input.type === 'snapshotReceived') this.#unwritten = writes.flatMap(({ persist }) => persist?.entries ?? []);
  }

  recordEffects({ persist, sendBeforePersist, outcomes, events }: Effects): void {
    if (events.some(({ type }) => type === 'role')) this.milestones++;
    if (this.#isVoteAfterExit && events.some((event) => event.type === 'role' && event.role === 'leader'))
      this.situations.add('a node wins an election after an exit');
    if (events.some((event) => event.type === 'voteRefused' && event.reason === 'outranked'))
      this.situations.add('a node refuses a worse candidate');
    if (outcomes.some(({ type }) => type === 'readReady')) this.record('reads');
    if (sendBeforePersist.some(({ message }) => message.type === 'timeoutNow')) this.#recordMilestone('transfers');
    if (persist === null) return;
    if (persist.snapshot !== undefined) this.#recordInstall(persist.snapshot as SandboxSnapshot);
    if (persist.truncateFrom !== undefined) this.#recordMilestone('truncations');
    for (const { command } of persist.entries) {
      const configuration = decodeConfigurationEntry(command);
      if (configuration === undefined) continue;
      this.milestones++;
      if (configuration.oldVoters !== null) this.record('joint');
      if (configuration.learners.length > 0) this.record('learners');
    }
  }

  #recordInstall({ index: lastIndex, history }: SandboxSnapshot): void {
    this.#recordMilestone('snapshots');
    if (this.#unwritten.some(({ index, term }) => index <= lastIndex && history[index - 1]?.term !== term))
      this.situations.add('a snapshot replaces conflicting entries that are still being written');
    if (this.#unwritten.some(({ index }) => index > lastIndex))
      this.situations.add('a snapshot ends below entries that are still being written');
  }

  #recordMilestone(topic: Topic): void {
    this.milestones++;
    this.record(topic);
  }
}
