// Data-loss detection between peers. A "finding" is one node's verdict on another node's data: `complete`, `outdated`
// (an older copy) or `replaced` (another data directory). It travels in the `comparison` field of a hello, the
// handshake header of each message.

import { MEMBERS_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Finding, FindingBasis } from '../core/inputs.ts';
import type { LogIndex, NodeId } from '../model/brands.ts';
import type { Member, VoterGroups } from '../model/configuration.ts';
import type { Comparison, Hello, TransportHandlers } from '../ports.ts';
import { type Admission, isDataLoss } from './admission.ts';

/**
 * Returns the finding to send to a peer, if any. `complete` goes only to a peer that still waits for confirmation
 * that it has lost no data (`isUnproven`).
 */
export function toDataFinding(hello: Hello, admission: Admission): Finding | undefined {
  if (admission.type === 'admitted') return hello.isUnproven === true ? 'complete' : undefined;
  return admission.type === 'refused' && isDataLoss(admission.problem) ? admission.problem : undefined;
}

/** Returns the finding in a peer's hello, unless it is about an earlier process (`run`) of this node. */
export function findComparisonAboutSelf({ comparison }: Hello, selfHello: Hello): Comparison | undefined {
  return comparison?.run === selfHello.run ? comparison : undefined;
}

export interface DataFindingsOptions {
  /** Passes a peer's finding about this node's data to the consensus core. */
  readonly report: TransportHandlers['compared'];
  /** Whether a hello has the id and the data directory of a member. */
  isMember(hello: Hello): boolean;
  /** Whether this node is a majority by itself. */
  isSoleQuorum(): boolean;
  /** Called when a `replaced` finding is held back because its reporter is not known to belong to this cluster. */
  onDeferred(reporterId: NodeId): void;
}

/**
 * Passes peers' findings about this node's data to the core (docs/internals/decisions/0017-lost-data.md). A reported
 * data loss is accepted no matter which side opened the connection, and even from a peer that this node does not admit.
 *
 * `replaced` is the exception. It only means that the peer expects another data directory. A node left over from a
 * deleted cluster would report this about every node of a new cluster. So a `replaced` finding is deferred until the
 * peer proves that it belongs to this cluster.
 */
export class DataFindings {
  readonly #options: DataFindingsOptions;
  readonly #deferred = new Map<NodeId, FindingBasis & { readonly incarnation: string }>();

  constructor(options: DataFindingsOptions) {
    this.#options = options;
  }

  /**
   * Reports that an admitted peer has found this node's data complete. `voters` lists the voters in the peer's
   * configuration. It is omitted if the peer only implied the finding, by accepting this node's request.
   */
  reportComplete(peerHello: Hello, voters?: VoterGroups): void {
    this.#deferred.delete(peerHello.id);
    // The core may use `voters` to let this node vote for the peer. Omit the list if a voter in it sent a `replaced`
    // finding that is still deferred: the list may be from another cluster, in which this node must not vote.
    const isDisputed = voters?.flat().some((id) => this.#deferred.has(id)) === true;
    this.#options.report(peerHello.id, 'complete', isDisputed ? {} : { voters });
  }

  /** Reports, or defers, a peer's finding that this node has lost data. `asOf` is the peer's commit index. */
  reportLoss(peerHello: Hello, finding: Exclude<Finding, 'complete'>, asOf: LogIndex | undefined): void {
    const { report, isMember, isSoleQuorum, onDeferred } = this.#options;
    if (finding === 'outdated' || isMember(peerHello) || isSoleQuorum()) return report(peerHello.id, finding, { asOf });
    if (this.#deferred.size < MEMBERS_MAX)
      this.#deferred.set(peerHello.id, { incarnation: peerHello.incarnation, asOf });
    onDeferred(peerHello.id);
  }

  findDeferred({ id, incarnation }: Pick<Member, 'id' | 'incarnation'>): FindingBasis | undefined {
    const deferred = this.#deferred.get(id);
    return deferred?.incarnation === incarnation ? { asOf: deferred.asOf } : undefined;
  }

  /** Reports the deferred finding from `node`, if any. Call it once `node` is known to belong to this cluster. */
  reportDeferred(node: Pick<Member, 'id' | 'incarnation'>): void {
    const basis = this.findDeferred(node);
    if (basis === undefined) return;
    this.#deferred.delete(node.id);
    this.#options.report(node.id, 'replaced', basis);
  }
}

/** Returns the warning that an initial member logs about a deferred `replaced` finding. */
export function describeDeferredFinding(peerId: NodeId, dataDir = 'DIR'): string {
  return (
    `Node ${peerId}, which is not an initial member, has seen this node with a different data directory. ` +
    `If node ${peerId} is left over from a deleted cluster, stop it. If it joined this cluster, leave it running: this node has lost its data and must rejoin: ${suggest('node rejoin', [{ 'data-dir': dataDir }])}`
  );
}

/** Returns the warning of a sole voter that hears from a cluster that it bootstrapped with another data directory. */
export function describeSecondBootstrap(own: Hello, other: Hello, dataDir = 'DIR'): string {
  return (
    'This node has bootstrapped two clusters with different data directories, and accepts no more writes. Either may be the original: ' +
    `cluster ${own.clusterId} here has commit index ${own.commitIndex}, and cluster ${other.clusterId} on node ${other.id} has commit index ${other.commitIndex}. ` +
    `To keep the data here, stop all nodes of both, and recover this one (${suggest('recover apply', [dataDir])}). ` +
    `To keep the other cluster instead, stop this node, name that cluster's members in its --join (or the option join), and run: ${suggest('node rejoin', [{ 'data-dir': dataDir, server: other.url ?? 'URL' }])}`
  );
}
