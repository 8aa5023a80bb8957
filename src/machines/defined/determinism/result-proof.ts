// A node is no successor until it has shown its leader's results. See docs/internals/decisions/0038-repairs.md.

import { getLatestConfiguration } from '../../../raft/core/extensions/configuration-log.ts';
import type { LeaderResults, Unproven } from '../../../raft/core/messages.ts';
import type { MachineHost, Proof } from '../../../raft/machine-service.ts';
import type { LogIndex, NodeId } from '../../../raft/model/brands.ts';
import type { DeterminismCheck } from './determinism-check.ts';
import type { StateRepair } from './state-repair.ts';

export class ResultProof implements Proof {
  readonly #check: DeterminismCheck;
  readonly #repair: StateRepair;
  readonly #host: MachineHost;
  /** While this node is unproven, the first index at which an equal hash ends that. */
  #provenFrom: number | undefined;
  #restoreCount = 0;

  constructor(check: DeterminismCheck, repair: StateRepair, host: MachineHost) {
    this.#check = check;
    this.#repair = repair;
    this.#host = host;
    this.#provenFrom = check.startsUnproven ? host.core.commitIndex : undefined;
    check.isHashDue = (index) => this.#addsLearner(index);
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
    else if (leaderId !== null && this.#provenFrom !== undefined) {
      // A new member may pass an old hash of the leader while it replays the log.
      const from = Math.max(this.#provenFrom, getLatestConfiguration(core).index);
      if (!check.canHashState || check.hasMatchedFrom(leaderId, from)) this.#provenFrom = undefined;
    }
    if (this.#provenFrom === undefined) return undefined;
    return check.restoreCount === 0 && check.canHashState ? 'awaited' : 'lapsed';
  }

  onHello: Proof['onHello'] = (hello) => this.#repair.onHello(hello);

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
    if (position.index === results.through && this.#check.hasResults(leaderId, results, position, this.#host))
      return true;
    this.#repair.hurry();
    return false;
  }

  /**
   * The next periodic hash of a large state may be minutes away, so a learner and its leader hash at the entry that
   * adds it. A leader that has a snapshot sends that instead.
   */
  #addsLearner(index: LogIndex): boolean {
    const { core } = this.#host;
    if (core.configuration.learners.length === 0 || getLatestConfiguration(core).index !== index) return false;
    return core.role === 'leader' ? core.snapshot === null : this.#provenFrom !== undefined;
  }
}
