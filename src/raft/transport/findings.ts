import { MEMBERS_MAX } from '../../lib/limits.ts';
import type { Finding } from '../core/inputs.ts';
import type { NodeId } from '../model/brands.ts';
import type { Member, VoterGroups } from '../model/configuration.ts';
import type { Comparison, Hello, TransportHandlers } from '../ports.ts';
import { type Admission, isDataLoss } from './admission.ts';

/** What a node tells another one about its data without being asked. */
export function findingFor(hello: Hello, admission: Admission): Finding | undefined {
  if (admission.type === 'admitted') return hello.isUnproven === true ? 'complete' : undefined;
  return admission.type === 'refused' && isDataLoss(admission.problem) ? admission.problem : undefined;
}

/** The comparison in a hello, if it is about this process and not about an earlier one of this node. */
export function comparisonIn({ comparison }: Hello, own: Hello): Comparison | undefined {
  return comparison?.run === own.run ? comparison : undefined;
}

export interface FindingsParts {
  readonly report: TransportHandlers['compared'];
  /** Whether a process has the id and the data directory of a member. */
  isMember(hello: Hello): boolean;
  /** Whether this node is a majority by itself. */
  isAlone(): boolean;
  /** Whether the configuration names no data directory of this node. Only then can it stand in for an earlier one. */
  isInitialMember(): boolean;
  warn(sentence: string): void;
}

/**
 * Passes on what peers find about this node's data (docs/decisions/0017-lost-data.md). A loss counts whoever opened the
 * connection, and whether or not this node admits the peer.
 *
 * `replaced` is the exception, because it is about an earlier directory with this id. A node that is left from a deleted cluster
 * finds that of every node of the new one. So it is deferred until its sender proves to be of this cluster.
 */
export class Findings {
  readonly #parts: FindingsParts;
  /** The incarnation of each node whose `replaced` is deferred. */
  readonly #deferred = new Map<NodeId, string>();

  constructor(parts: FindingsParts) {
    this.#parts = parts;
  }

  /** An admitted peer has found the data complete. If it was not asked, it names its `voters`. */
  confirm(by: Hello, voters?: VoterGroups): void {
    this.#deferred.delete(by.id);
    // Voters that include the sender of a deferred finding are its cluster, and the vote of this node must not count there.
    const isDisputed = voters?.flat().some((id) => this.#deferred.has(id)) === true;
    this.#parts.report(by.id, 'complete', isDisputed ? undefined : voters);
  }

  /** A peer has found that this process lacks data. */
  reportLoss(by: Hello, finding: Exclude<Finding, 'complete'>): void {
    const { report, isMember, isAlone, isInitialMember, warn } = this.#parts;
    if (finding === 'outdated' || isMember(by) || isAlone()) return report(by.id, finding);
    if (!isInitialMember() || this.#deferred.size >= MEMBERS_MAX) return;
    this.#deferred.set(by.id, by.incarnation);
    warn(
      `A node that this one does not know, with id ${by.id}, has seen another data directory of it. If that node is left from ` +
        'a deleted cluster, stop it. Otherwise this node has lost its data: raft node rejoin --data-dir DIR',
    );
  }

  /** Notes that a data directory belongs to this cluster: it is a member, or leads while this node has no history of its own. */
  recognize({ id, incarnation }: Pick<Member, 'id' | 'incarnation'>): void {
    if (this.#deferred.get(id) !== incarnation) return;
    this.#deferred.delete(id);
    this.#parts.report(id, 'replaced');
  }
}
