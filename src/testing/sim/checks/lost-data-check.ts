import type { Finding } from '../../../raft/core/inputs.ts';
import type { Request, Response } from '../../../raft/core/messages.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import { listAllMembers } from '../../../raft/model/configuration.ts';
import type { ServiceStatus } from '../../../raft/service.ts';
import type { SimNode } from '../node.ts';
import type { Tap } from '../taps.ts';
import type { NodeCheck } from './node-check.ts';
import type { ReportViolation } from './term-check.ts';

/**
 * Checks two rules about data loss: a node never votes after a peer has reported its data loss, and it considers
 * itself outdated (running on older data) only if its disk really was replaced. Reports are read from the wire, so a
 * report that the node ignores still counts.
 */
export class LostDataCheck implements Tap {
  readonly #node: SimNode;
  readonly #nodeCheck: Pick<NodeCheck, 'durable'>;
  readonly #fail: (detail: string) => void;
  /**
   * A peer's report that this node lost data. `dataLosses` is the node's count of disk replacements at that time.
   * - `heard`: the node has received the report, but may still forget it in a crash.
   * - `promised`: the node has responded to a later request, so it must have persisted the report, like a vote.
   */
  #lossReport: { readonly reporterId: NodeId; readonly dataLosses: number; state: 'heard' | 'promised' } | undefined;
  #knewOfLossAtLastPoll = false;

  constructor(node: SimNode, nodeCheck: Pick<NodeCheck, 'durable'>, fail: ReportViolation) {
    this.#node = node;
    this.#nodeCheck = nodeCheck;
    this.#fail = (detail) => fail('lost data', `node${node.id} ${detail}`);
  }

  /** Whether a peer has told the node that its current disk lacks data. */
  get knowsOfDataLoss(): boolean {
    return this.#lossReport?.dataLosses === this.#node.dataLosses;
  }

  onStoreOpened(): void {
    if (this.#lossReport?.state === 'heard') this.#lossReport = undefined;
    this.#knewOfLossAtLastPoll = false;
  }

  onDataLossReported(reporterId: NodeId, finding: Finding): void {
    const { hasLostData, isInitialMember, dataLosses } = this.#node;
    if (this.knowsOfDataLoss || !hasLostData) return;
    // `replaced` (an unexpected data directory) counts only from a member: other peers may be from a deleted cluster.
    const { configuration } = this.#nodeCheck.durable?.latestConfiguration ?? {};
    const isMember = configuration !== undefined && listAllMembers(configuration).some(({ id }) => id === reporterId);
    if (finding === 'outdated' || (finding === 'replaced' && isInitialMember && isMember))
      this.#lossReport = { reporterId, dataLosses, state: 'heard' };
  }

  onRequestReceived(request: Request): ((response: Response) => void) | undefined {
    const report = this.#lossReport;
    if (report === undefined || !this.knowsOfDataLoss) return undefined;
    return (response) => {
      report.state = 'promised';
      if ('candidateId' in request && 'voteGranted' in response && response.voteGranted)
        this.#fail(`votes for node${request.candidateId} after node${report.reporterId} reported that it lost data`);
    };
  }

  /** Call this periodically while the node runs unpaused. After a report, it must step down by the second call. */
  checkStatus({ role, isOutdated }: ServiceStatus): void {
    if (isOutdated && !this.#node.hasLostData) this.#fail('is marked as outdated, but has lost no data');
    if (this.#knewOfLossAtLastPoll && role !== 'follower')
      this.#fail(`is a ${role} after node${this.#lossReport?.reporterId} reported that it lost data`);
    this.#knewOfLossAtLastPoll = this.knowsOfDataLoss;
  }
}
