// Applies `decideAdmission` to each message and reply, and records the outcome: what this node remembers of a peer,
// findings of data loss, and nodes of other clusters. `peer-transport.ts` defines the terms.

import { assertNever } from '../../lib/assert.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { logIndex, term } from '../model/brands.ts';
import type { Hello, TransportHandlers } from '../ports.ts';
import {
  type Admission,
  type AdmissionContext,
  decideAdmission,
  describeMachineDifference,
  hasOtherIncarnation,
  hasRejoined,
  isDataLoss,
} from './admission.ts';
import {
  DataFindings,
  describeDeferredFinding,
  describeSecondBootstrap,
  findComparisonAboutSelf,
  toDataFinding,
} from './findings.ts';
import { describeUnconfirmedMove, STALE_DNS_GRACE_MS } from './member-addresses.ts';
import { describeMemberDifference, isOutnumbered, summarizeLocalCluster } from './other-cluster.ts';
import type { Peer, PeerTable, PeerTableOptions } from './peer-table.ts';
import { isSameProcess, type PeerProcess, type WireMessage, type WireReply } from './wire.ts';

/** Unconfirmed moves are not logged this soon after startup, because a leader may still send the new addresses. */
const NEW_ADDRESSES_GRACE_MS = 10_000;

/**
 * `clusterLevel: 0` skips the check of the level. The leader must accept responses from a node that lacks the cluster's
 * level, in order to send it the entry that upgraded the cluster. That entry makes the old node stop.
 */
const AS_RESPONSE = { isFromLeader: false, isResponse: true, clusterLevel: 0 };

export interface PeerGateOptions extends PeerTableOptions {
  /** Whether this node bootstrapped its cluster alone, and also the given one, with another data directory. */
  hasAlsoBootstrapped?(otherClusterId: string): boolean;
}

interface PeerGateHooks {
  readonly startedAtMs: number;
  /** Returns undefined unless the transport is running. */
  getHandlers(): TransportHandlers | undefined;
  greetPeer(peer: Peer): void;
}

/** Decides which nodes to accept messages and replies from, and records what their hellos show. */
export class PeerGate {
  readonly findings: DataFindings;
  readonly #options: PeerGateOptions;
  readonly #table: PeerTable;
  readonly #hooks: PeerGateHooks;
  readonly #loggedWarnings = new Set<string>();

  constructor(options: PeerGateOptions, table: PeerTable, hooks: PeerGateHooks) {
    const { self } = options;
    this.#options = options;
    this.#table = table;
    this.#hooks = hooks;
    this.findings = new DataFindings({
      report: (...finding) => this.#hooks.getHandlers()?.compared(...finding),
      isMember: (hello) => this.#table.peers.has(hello.id) && !hasOtherIncarnation(hello, this.#getPeerContext(hello)),
      isSoleQuorum: () => options.isQuorum((voterId) => voterId === self.id),
      // Warn only if this node is an initial member, whose `incarnation` in the configuration is null.
      onDeferred: (reporterId) =>
        this.#table.selfMember?.incarnation === null &&
        this.#warnOnce(describeDeferredFinding(reporterId, options.dataDir)),
    });
  }

  /** Returns undefined if the message is admitted, and otherwise the reply to send instead of handling it. */
  screenMessage(wireMessage: WireMessage, selfHello: Hello): WireReply | undefined {
    const { hello, message, readTerm, certifiedId = hello.id } = wireMessage;
    if (certifiedId !== hello.id) {
      const reason = `node ${hello.id} has the certificate of node ${certifiedId}`;
      this.#warnOnce(`Refused a message: ${reason}.`);
      return { type: 'refused', hello: selfHello, problem: 'foreign', reason };
    }
    // This node has greeted itself, to check its own address (`SelfAddressChecker`).
    if (hello.run === selfHello.run && message === null) return { type: 'answered', hello: selfHello, response: null };
    const isFromLeader = message === null ? wireMessage.isFromLeader === true : 'leaderId' in message;
    const admission = this.#admitAndRecord(hello, {
      isFromLeader,
      // A request for a read index counts like the response to a heartbeat.
      isResponse: readTerm !== undefined,
      clusterLevel: this.#options.level(),
    });
    const comparison = findComparisonAboutSelf(hello, selfHello);
    if (isDataLoss(comparison?.finding)) this.findings.reportLoss(hello, comparison.finding, comparison.asOf);
    switch (admission.type) {
      // No decision yet. Probe the sender: greet its address, to see which process responds there.
      case 'unclear':
        this.#probeSender(hello, isFromLeader);
        return { type: 'lost', hello: selfHello };
      case 'refused':
        this.#warnOnce(`Refused a message: ${this.#describeClusterDifference(hello) ?? admission.reason}.`);
        this.#detectSecondBootstrap(hello);
        return {
          ...admission,
          hello: admission.problem === 'foreign' ? this.#buildOtherClusterHello() : selfHello,
        };
      case 'admitted':
        // The sender may have moved before this node started. If so, and the move is confirmed, probe its new address.
        if (this.#isMoveConfirmed(hello, isFromLeader) && this.#table.findMemberUrl(hello.id) !== hello.url)
          this.#probeSender(hello, isFromLeader);
        break;
      default:
        return assertNever(admission, 'admission');
    }
    if (comparison?.finding === 'complete') this.findings.reportComplete(hello, comparison.voters);
    // A node with an empty log joins the leader's cluster, so a deferred finding from that leader now applies.
    if (isFromLeader && selfHello.lastIndex === 0) this.findings.reportDeferred(hello);
    return undefined;
  }

  /** Handles a reply from a peer's address. Returns whether the responder's vote or acknowledgement may count. */
  handleReply(peer: Peer, reply: WireReply): boolean {
    const { id } = peer.member;
    const { hello } = reply;
    if (hello === undefined || this.#hooks.getHandlers() === undefined) return false;
    if (hello.id !== id || hello.clusterId !== this.#options.self.clusterId) this.#table.disconnect(peer);
    if (hello.clusterId === this.#options.self.clusterId && hello.id !== id) {
      this.#reportOtherCluster(peer, hello, `the node at ${this.#table.findMemberUrl(id)} is ${hello.id}, not ${id}`);
      return false;
    }
    // A new process has replied at the member's address, so it needs no separate probe.
    if (this.#options.memory.recall(id)?.run !== hello.run) this.#table.addresses.markVerified(hello.run);
    peer.lastResponder = hello;
    const admission = this.#admitAndRecord(hello, AS_RESPONSE);
    this.#recordFinding(peer, hello, admission);
    if (admission.type === 'refused' && admission.problem === 'foreign')
      this.#reportOtherCluster(peer, hello, admission.reason);
    else if (admission.type === 'refused') this.#warnOnce(`Ignoring the votes of a node: ${admission.reason}.`);
    if (admission.type !== 'admitted') return false;
    this.#table.reachability.recordReached(id);
    peer.otherClusterSize = 0;
    if (peer.runWithoutReadIndex !== hello.run) peer.runWithoutReadIndex = undefined;
    this.#recordAcceptance(peer, reply);
    return true;
  }

  /** Whether a response of that process to a heartbeat would count now. */
  admitsResponsesOf(process: PeerProcess): boolean {
    const hello = this.#table.peers.get(process.id)?.lastResponder;
    if (hello === undefined || !isSameProcess(hello, process)) return false;
    const context = { ...this.#getPeerContext(hello), ...AS_RESPONSE, processAtAddress: undefined };
    return decideAdmission(hello, context).type === 'admitted';
  }

  buildGreetingHello({ otherClusterSize, findingToSend }: Peer): Hello {
    if (otherClusterSize > 0) return this.#buildOtherClusterHello();
    const hello = this.#table.getSelfHello();
    return findingToSend === undefined
      ? hello
      : { ...hello, comparison: { ...findingToSend, voters: this.#options.voters() } };
  }

  /**
   * A sole initial member that is wiped bootstraps again, under `--auto-join` with a new cluster id. Its former peers
   * see only a foreign node and report no loss, so their message itself counts as the finding. An outsider must not
   * stop a cluster with several voters.
   */
  #detectSecondBootstrap(hello: Hello): void {
    const { self, dataDir, isQuorum, hasAlsoBootstrapped } = this.#options;
    if (!isQuorum((id) => id === self.id) || hasAlsoBootstrapped?.(hello.clusterId) !== true) return;
    const own = { ...this.#table.getSelfHello(), ...this.#options.progress() };
    this.#warnOnce(describeSecondBootstrap(own, hello, dataDir), `${hello.clusterId} ${hello.id}`);
    this.findings.reportLoss(hello, 'replaced', hello.commitIndex);
  }

  #getPeerContext({ id }: Hello): Pick<AdmissionContext, 'selfHello' | 'member' | 'remembered'> {
    return {
      selfHello: this.#table.getSelfHello(),
      member: this.#table.peers.get(id)?.member,
      remembered: this.#options.memory.recall(id),
    };
  }

  #admitAndRecord(
    hello: Hello,
    { isFromLeader, isResponse, clusterLevel }: Pick<AdmissionContext, 'isFromLeader' | 'isResponse' | 'clusterLevel'>,
  ): Admission {
    const processAtAddress = this.#table.addresses.getProbeResult(hello.run);
    const { selfHello, member, remembered } = this.#getPeerContext(hello);
    const context = { isFromLeader, isResponse, clusterLevel, selfHello, member, remembered, processAtAddress };
    const admission = decideAdmission(hello, context);
    // A request may claim any id. So record the sender only if a probe of its address reached this same process (`it`),
    // or if its data directory is known.
    const isIdentified = processAtAddress === 'it' || remembered?.incarnation === hello.incarnation;
    if (admission.type === 'admitted' && member !== undefined && !hasOtherIncarnation(hello, context) && isIdentified) {
      this.#rememberPeer(hello);
      this.#hooks.getHandlers()?.progressed(hello);
    } else if (admission.type === 'admitted' && isFromLeader) this.#hooks.getHandlers()?.metLeader?.(hello);
    return admission;
  }

  #rememberPeer(hello: Hello): void {
    const { memory } = this.#options;
    const { incarnation, startCount, run } = hello;
    const remembered = memory.recall(hello.id);
    const isSameDataDirectory = remembered?.incarnation === incarnation;
    // Keep the highest values: messages may be reordered, and a restarted node does not know its commit index yet.
    const commitIndex = logIndex(Math.max(hello.commitIndex, isSameDataDirectory ? remembered.commitIndex : 0));
    const highestTerm = term(Math.max(hello.term, isSameDataDirectory ? remembered.term : 0));
    memory.remember(hello.id, { incarnation, startCount, run, commitIndex, term: highestTerm });
    if (hello.machine !== this.#options.machine) {
      const difference = describeMachineDifference(hello, this.#table.getSelfHello());
      this.#warnOnce(`State machines may differ: ${difference}. If they do, clients get wrong answers.`);
    }
    if (remembered?.run === run) return;
    memory.save();
    this.#table.addresses.forgetProbeResult(hello.run);
  }

  #probeSender(hello: Hello, isFromLeader: boolean): void {
    const { dataDir, clock } = this.#options;
    const context = this.#getPeerContext(hello);
    // A node that has rejoined with a new data directory may have a new address, so ignore the old member's address.
    this.#table.addresses.probeSender(hello, hasRejoined(hello, context) ? undefined : context.member, {
      isMoveConfirmed: this.#isMoveConfirmed(hello, isFromLeader),
      onUnconfirmedMove: (move) => {
        const resolved = this.#table.findResolvedName(move.from);
        const graceMs = resolved === undefined ? NEW_ADDRESSES_GRACE_MS : STALE_DNS_GRACE_MS;
        const key = `${hello.id} ${move.from} ${move.to}`;
        if (clock.nowMs() - this.#hooks.startedAtMs > graceMs)
          this.#warnOnce(describeUnconfirmedMove(hello.id, move, dataDir, resolved), key);
      },
    });
  }

  /**
   * Whether a member may be trusted at an address other than its configured one: the operator has declared the move,
   * or other nodes have elected the member as leader. Without this rule, a process that runs on a copy of the member's
   * data could vote while the real member is only partitioned.
   */
  #isMoveConfirmed(hello: Hello, isFromLeader: boolean): boolean {
    const isElected = isFromLeader && !this.#options.isQuorum((id) => id === hello.id);
    return this.#table.peers.has(hello.id) && (hello.hasMoved === true || isElected);
  }

  /** Stores a finding for the next greeting. A new finding of data loss is sent at once, to stop the peer voting. */
  #recordFinding(peer: Peer, hello: Hello, admission: Admission): void {
    const finding = toDataFinding(hello, admission);
    const isNewLoss = isDataLoss(finding) && peer.findingToSend?.run !== hello.run;
    peer.findingToSend = finding && { run: hello.run, finding, asOf: this.#table.getSelfHello().commitIndex };
    if (isNewLoss) this.#hooks.greetPeer(peer);
  }

  /** Reports that the node at a peer's address belongs to another cluster or is otherwise incompatible. */
  #reportOtherCluster(peer: Peer, hello: Hello, reason: string): void {
    peer.otherClusterSize = hello.group?.size ?? 1;
    const kind = isOutnumbered(this.#table.peers, this.#options.isQuorum) ? 'outnumbered' : 'foreign';
    this.#hooks.getHandlers()?.mismatch(peer.member.id, this.#describeClusterDifference(hello) ?? reason, kind);
  }

  #describeClusterDifference({ id, group }: Hello): string | undefined {
    return (
      group && describeMemberDifference(summarizeLocalCluster(this.#table.selfMember, this.#table.peers), id, group)
    );
  }

  /** Records whether the peer accepted this node's message. A peer accepts only if it sees no data loss here. */
  #recordAcceptance(peer: Peer, reply: WireReply): void {
    const { id } = peer.member;
    if (reply.type === 'answered') {
      this.#table.reachability.recordAccepted(id);
      if (!peer.admitsThisNode) this.findings.reportComplete(reply.hello);
      peer.admitsThisNode = true;
    }
    if (reply.type === 'refused' && reply.problem === 'foreign')
      this.#reportOtherCluster(peer, reply.hello, reply.reason);
  }

  /** Builds the hello for a node of another cluster. Its `group` holds this cluster's members and size. */
  #buildOtherClusterHello(): Hello {
    return { ...this.#table.getSelfHello(), group: summarizeLocalCluster(this.#table.selfMember, this.#table.peers) };
  }

  #warnOnce(warning: string, key = warning): void {
    if (this.#loggedWarnings.has(key) || this.#loggedWarnings.size >= MEMBERS_MAX) return;
    this.#loggedWarnings.add(key);
    this.#options.logger.warn(warning);
  }
}
