import { RaftError } from '../../lib/errors.ts';
import { MEMBERSHIP_CHANGE_WAIT_MS_MAX } from '../../lib/limits.ts';
import type { MachineService } from '../built-in-machine.ts';
import { getLatestConfiguration } from '../core/extensions/configuration-log.ts';
import { getVoterIds } from '../core/quorum.ts';
import type { CoreView } from '../core/state.ts';
import type { NodeId } from '../model/brands.ts';
import type { Clock, Connection, LocalIdentity, PeerMemory } from '../ports.ts';
import type { MembershipRequest, MembershipResult, RequestOptions, TransferResult } from '../service.ts';
import type { ClusterLevel } from './cluster-level.ts';
import type { CoreDriver } from './core-driver.ts';
import type { LeaderRouter } from './leader-router.ts';
import { dryRunChange, identifyMembers, validateMembershipRequest } from './membership.ts';
import type { PendingRequests } from './pending-requests.ts';
import { createChangeRejectionError } from './rejection-errors.ts';
import { waitForQuorumLoss } from './stopped-voters.ts';
import { pollUntil, toWaitLimits, type WaitLimits } from './waiting.ts';

export interface AdministrationDeps {
  readonly core: CoreView;
  readonly driver: CoreDriver;
  readonly router: LeaderRouter;
  readonly connection: Connection;
  readonly self: LocalIdentity;
  readonly peerMemory: PeerMemory;
  readonly pending: PendingRequests;
  readonly clock: Clock;
  readonly clusterLevel: Pick<ClusterLevel, 'current' | 'enabledCommands' | 'migration'>;
  readonly machineService: Pick<MachineService, 'listReservedIds'>;
}

/** Handles membership changes and leadership transfers. The leader runs them, and other nodes forward them. */
export class Administration {
  readonly #deps: AdministrationDeps;

  constructor(deps: AdministrationDeps) {
    this.#deps = deps;
  }

  /** Not retried after a leader change, because the next leader may be completing the same change. */
  async changeConfiguration(request: MembershipRequest, options: RequestOptions): Promise<MembershipResult> {
    validateMembershipRequest(request);
    const limits = this.#toWaitLimits({ ...options, timeoutMs: options.timeoutMs ?? MEMBERSHIP_CHANGE_WAIT_MS_MAX });
    return await this.#deps.router.runOrForward(
      options,
      limits,
      () => this.#proposeMembershipChange(request, limits),
      (leader, signal) => this.#deps.connection.forward.changeConfiguration(leader, request, signal),
    );
  }

  async transferLeadership(target: NodeId | null, options: RequestOptions): Promise<TransferResult> {
    const { pending, driver, connection } = this.#deps;
    const limits = this.#toWaitLimits(options);
    return await this.#deps.router.runOrForward(
      options,
      limits,
      () =>
        pending.trackTransfer(limits, (transferId) =>
          driver.enqueue({ type: 'transferLeadership', transferId, target }),
        ),
      (leader, signal) => connection.forward.transferLeadership(leader, target, signal),
    );
  }

  /** Transfers leadership if this node is the leader. Gives up if the transfer times out, or the others stop too. */
  async transferLeadershipIfLeader(): Promise<void> {
    const { core } = this.#deps;
    const voters = getVoterIds(core.configuration);
    if (core.role !== 'leader' || (voters.size === 1 && voters.has(core.options.id))) return;
    const finished = new AbortController();
    const { signal } = finished;
    const quorumLoss = waitForQuorumLoss(this.#deps, signal).then(() => {
      throw new RaftError('no-leader', 'Too few voters are running to elect a successor.');
    });
    await Promise.race([this.#handOver(signal), quorumLoss]).finally(() => finished.abort());
  }

  async #handOver(signal: AbortSignal): Promise<void> {
    const { core, clock } = this.#deps;
    // Let a transfer that a client requested finish first.
    if (core.transfer !== null)
      await pollUntil(clock, () => core.transfer === null || signal.aborted, core.transfer.deadlineMs - core.nowMs);
    if (core.role === 'leader') await this.transferLeadership(null, { signal });
  }

  #toWaitLimits(options: RequestOptions): WaitLimits {
    return toWaitLimits(options, this.#deps.core.options);
  }

  async #proposeMembershipChange(request: MembershipRequest, limits: WaitLimits): Promise<MembershipResult> {
    const { core, pending, driver, machineService } = this.#deps;
    const { expectIndex, isForced } = request;
    // An outdated request may list a node that has left since. Asking that node would fail for a misleading reason.
    const { index } = getLatestConfiguration(core);
    if ((expectIndex ?? index) !== index) throw createChangeRejectionError({ reason: 'expectation-failed', index });
    const members = await identifyMembers(request, this.#deps);
    // `reserved` lists the nodes that have permission to stop.
    const change = { ...members, expectIndex, isForced, reserved: machineService.listReservedIds() };
    if (request.isDryRun === true) return await dryRunChange({ changeId: 0, ...change }, limits, this.#deps);
    return await pending.trackMembershipChange(limits, (changeId) =>
      driver.enqueue({ type: 'changeConfiguration', request: { changeId, ...change } }),
    );
  }
}
