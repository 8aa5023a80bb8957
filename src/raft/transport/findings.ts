import { MEMBERS_MAX } from '../../lib/limits.ts';
import type { Finding, FindingBasis } from '../core/inputs.ts';
import type { LogIndex, NodeId } from '../model/brands.ts';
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
  /** Called whenever a finding is deferred. */
  deferred(by: NodeId): void;
}

/**
 * Passes on what peers find about this node's data (docs/decisions/0017-lost-data.md). A loss counts whoever opened the
 * connection, and whether or not this node admits the peer.
 *
 * `replaced` is the exception: it only says that the peer expects another directory, which a node that is left from a deleted
 * cluster says of every node of the new one. So it is deferred until its sender proves to belong to this cluster.
 */
export class Findings {
  readonly #parts: FindingsParts;
  readonly #deferred = new Map<NodeId, FindingBasis & { readonly incarnation: string }>();

  constructor(parts: FindingsParts) {
    this.#parts = parts;
  }

  /** An admitted peer has found the data complete. If it was not asked, it names its `voters`. */
  confirm(by: Hello, voters?: VoterGroups): void {
    this.#deferred.delete(by.id);
    // Voters that include the sender of a deferred finding are its cluster, and the vote of this node must not count there.
    const isDisputed = voters?.flat().some((id) => this.#deferred.has(id)) === true;
    this.#parts.report(by.id, 'complete', isDisputed ? {} : { voters });
  }

  /** A peer has found that this process lacks data. `asOf` was its commit index then. */
  reportLoss(by: Hello, finding: Exclude<Finding, 'complete'>, asOf: LogIndex | undefined): void {
    const { report, isMember, isAlone, deferred } = this.#parts;
    if (finding === 'outdated' || isMember(by) || isAlone()) return report(by.id, finding, { asOf });
    if (this.#deferred.size < MEMBERS_MAX) this.#deferred.set(by.id, { incarnation: by.incarnation, asOf });
    deferred(by.id);
  }

  findDeferred({ id, incarnation }: Pick<Member, 'id' | 'incarnation'>): FindingBasis | undefined {
    const deferred = this.#deferred.get(id);
    return deferred?.incarnation === incarnation ? { asOf: deferred.asOf } : undefined;
  }

  /** Reports the deferred finding of a node that has proved to belong to this cluster, if there is one. */
  reportDeferred(node: Pick<Member, 'id' | 'incarnation'>): void {
    const basis = this.findDeferred(node);
    if (basis === undefined) return;
    this.#deferred.delete(node.id);
    this.#parts.report(node.id, 'replaced', basis);
  }
}

/** The warning of an initial member about a deferred finding. */
export function describeDispute(by: NodeId): string {
  return (
    `An unknown node with id ${by} has seen another data directory of this node. If it is left from a deleted cluster, stop it. ` +
    'Otherwise this node has lost its data: raft node rejoin --data-dir DIR'
  );
}
