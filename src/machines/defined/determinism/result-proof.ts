// A node is no successor until it has shown its leader's results. See docs/internals/decisions/0038-repairs.md.

import { getLatestConfiguration } from '../../../raft/core/extensions/configuration-log.ts';
import { isSelfMember } from '../../../raft/core/extensions/own-membership.ts';
import type { LeaderResults, Unproven } from '../../../raft/core/messages.ts';
import type { MachineHost, Proof } from '../../../raft/machine-service.ts';
import type { LogIndex, NodeId } from '../../../raft/model/brands.ts';
import type { Hello } from '../../../raft/ports.ts';
import type { DeterminismCheck } from './determinism-check.ts';
import type { StateRepair } from './state-repair.ts';

export class ResultProof implements Proof {
  readonly #check: DeterminismCheck;
  readonly #repair: StateRepair;
  readonly #host: MachineHost;
  readonly #lastHashedIndexes = new Map<NodeId, LogIndex | undefined>();
  /** While this node is unproven, the first index at which an equal hash ends that. */
  #provenFrom: number | undefined;
  #restoreCount = 0;
  /** The entry at which this node has hashed its state because the leader had. */
  #sharedIndex: LogIndex | undefined;

  constructor(check: DeterminismCheck, repair: StateRepair, host: MachineHost) {
    this.#check = check;
    this.#repair = repair;
    this.#host = host;
    this.#provenFrom = check.startsUnproven ? host.core.commitIndex : undefined;
    check.findDueHash = (index) => this.#findDueHash(index);
  }

  get isRepairing(): boolean {
    return this.#check.isRepairing;
  }

  /** It stays unproven when the leader from which it differs is gone, which is when that matters most. */
  judge(): Unproven | undefined {
    const [check, { core, getLastApplied }] = [this.#check, this.#host];
    const { leaderId } = core;
    if (core.role === 'leader' || check.restoreCount > this.#restoreCount) this.#provenFrom = undefined;
    this.#restoreCount = check.restoreCount;
    if (leaderId !== null && check.differsFrom(leaderId)) this.#provenFrom = getLastApplied();
    else if (leaderId !== null && this.#provenFrom !== undefined && this.#hasMatched(leaderId, this.#provenFrom))
      this.#provenFrom = undefined;
    if (this.#provenFrom === undefined) return undefined;
    return check.restoreCount === 0 && check.canHashState ? 'awaited' : 'lapsed';
  }

  onHello(hello: Hello): void {
    this.#repair.onHello(hello);
    this.#lastHashedIndexes.set(hello.id, hello.valueHashes?.at(-1)?.[0]);
  }

  describeResults(target: NodeId, through: LogIndex): LeaderResults {
    const { core, getLastApplied, getLastAppliedTerm } = this.#host;
    if (getLastApplied() !== through) return { through };
    // Hashing a large state would slow every hand-over, so only a target that has shown nothing yet is worth it.
    const isStateInDoubt = core.peers.get(target)?.unproven === 'awaited';
    const position = { index: through, term: getLastAppliedTerm() };
    return this.#check.describeResults(target, position, this.#host, isStateInDoubt);
  }

  showResults(leaderId: NodeId, results: LeaderResults): boolean {
    const { getLastApplied, getLastAppliedTerm } = this.#host;
    if (this.isRepairing) return false;
    const position = { index: getLastApplied(), term: getLastAppliedTerm() };
    const isStateInDoubt = this.judge() === 'awaited';
    const isReady = position.index === results.through;
    if (isReady && this.#check.hasResults(leaderId, results, position, this.#host, isStateInDoubt)) return true;
    this.#repair.hurry();
    return false;
  }

  /** A new member matches old hashes while it replays the log, so the verdict waits for the entry that adds it. */
  #hasMatched(leaderId: NodeId, provenFrom: number): boolean {
    const [check, { core, getLastApplied }] = [this.#check, this.#host];
    if (!check.canHashState) return true;
    const { index } = getLatestConfiguration(core);
    if (!isSelfMember(core, core.configuration) || getLastApplied() < index) return false;
    const from = check.hasHashAt(index) ? index : (this.#sharedIndex ?? index);
    return check.hasMatchedFrom(leaderId, Math.max(provenFrom, from));
  }

  /**
   * A learner must not wait for the next periodic hash. All nodes hash a small state at the entry that adds it. Hashing
   * a large one would stop the leader's writes, so the learner repeats the leader's latest hash instead.
   */
  #findDueHash(index: LogIndex): ReturnType<DeterminismCheck['findDueHash']> {
    const { core } = this.#host;
    const isAwaited = this.#provenFrom !== undefined && index >= this.#provenFrom;
    if (isAwaited && core.leaderId !== null && index === this.#lastHashedIndexes.get(core.leaderId)) {
      this.#sharedIndex = index;
      return 'at-any-size';
    }
    const addsLearner = core.configuration.learners.length > 0 && getLatestConfiguration(core).index === index;
    return addsLearner ? 'if-small' : undefined;
  }
}
