// Decides whether to accept messages from another node, based on its hello (the handshake header sent with each
// message). An `incarnation` identifies a node's data directory, and a `run` identifies one process started on it.

import type { Member } from '../model/configuration.ts';
import { canMachinesMix, UNNAMED_MACHINE } from '../model/machine-name.ts';
import { isReleaseTooOld, PEER_VERSION_MIN } from '../model/peer-release.ts';
import type { Hello, RememberedPeer } from '../ports.ts';

export type Admission =
  | { readonly type: 'admitted' }
  /** No decision yet: this node must first probe the sender's address, or update its configuration. */
  | { readonly type: 'unclear'; readonly reason: string }
  | { readonly type: 'refused'; readonly problem: AdmissionProblem; readonly reason: string };

/**
 * Why a sender is rejected:
 * - `foreign`: it belongs to another cluster, or is incompatible.
 * - `twin`: it has the same id as this node.
 * - `stranger`: it is not a member.
 * - `replaced`: it has a member's id, but another data directory.
 * - `outdated`: it was started on an older copy of its data.
 *
 * A `replaced` or `outdated` sender may have forgotten votes that it cast and entries that it acknowledged.
 */
export type AdmissionProblem = (typeof ADMISSION_PROBLEMS)[number];

export const ADMISSION_PROBLEMS = ['foreign', 'twin', 'stranger', 'replaced', 'outdated'] as const;

export function isDataLoss(problem: unknown): problem is 'replaced' | 'outdated' {
  return problem === 'replaced' || problem === 'outdated';
}

export interface AdmissionContext {
  readonly selfHello: Hello;
  /** The version of the rules by which the cluster applies entries. The sender must support it. */
  readonly clusterLevel: number;
  /** The member that has the sender's id in the current configuration; undefined if there is none. */
  readonly member: Member | undefined;
  /** What this node has recorded from the sender's earlier hellos. */
  readonly remembered: RememberedPeer | undefined;
  /**
   * Who responded when this node probed the sender's address: the sender (`it`), or `another process` with the same
   * node id. Undefined if nobody has, which proves nothing: the real member may be behind a partition, while the
   * sender runs on a copy of its data.
   */
  readonly processAtAddress: 'it' | 'another process' | undefined;
  /** Whether only a leader sends this type of message. */
  readonly isFromLeader: boolean;
  /** Whether the message is a response, and so would count as the vote or acknowledgement of `member`. */
  readonly isResponse: boolean;
}

/** Each reason is a clause without a full stop. */
export function decideAdmission(hello: Hello, context: AdmissionContext): Admission {
  const { selfHello, clusterLevel, member, remembered, processAtAddress } = context;
  const senderLabel = `node ${hello.id}`;
  if (hello.clusterId !== selfHello.clusterId)
    return refuse(
      'foreign',
      `${senderLabel} belongs to cluster ${hello.clusterId}, but this node belongs to ${selfHello.clusterId}`,
    );
  if (hello.format !== selfHello.format)
    return refuse('foreign', `${senderLabel} uses data format ${hello.format}, not ${selfHello.format}`);
  if (isReleaseTooOld(hello))
    return refuse(
      'foreign',
      `${senderLabel} runs a release that is too old: upgrade all nodes to ${PEER_VERSION_MIN} first`,
    );
  if ((hello.levelMax ?? 0) < clusterLevel)
    return refuse('foreign', `${senderLabel} runs a version of raft that is too old for this cluster`);
  if (!canMachinesMix(hello.machine ?? UNNAMED_MACHINE, selfHello.machine ?? UNNAMED_MACHINE))
    return refuse('foreign', describeMachineDifference(hello, selfHello));
  if (hello.id === selfHello.id) return refuse('twin', `another process is running as ${senderLabel}`);

  // Check for older data before membership: a removed node may have been restarted on a copy from before its removal.
  const isRestarted = remembered?.incarnation === hello.incarnation && remembered.run !== hello.run;
  if (isRestarted && hasOlderData(hello, remembered))
    return refuse('outdated', `${senderLabel} was started with older data`);
  if (member === undefined || hasOtherIncarnation(hello, context)) return decideForUnknownNode(hello, context);
  if (hello.isOutdated === true) return refuse('outdated', `${senderLabel} has lost data`);
  // Admit a process that was admitted before. A new process must first respond to a probe of its node's address.
  if (remembered?.incarnation === hello.incarnation && !isRestarted) return { type: 'admitted' };
  switch (processAtAddress) {
    case undefined:
      return { type: 'unclear', reason: `${senderLabel} was restarted` };
    case 'another process':
      return refuse('outdated', `${senderLabel} runs with a copy of its data: another process responds at its address`);
    case 'it':
      return { type: 'admitted' };
  }
}

/**
 * Decides on a sender that is not a member, or has an unexpected data directory. This node's configuration may be out
 * of date, and this node can learn the new one only by accepting requests from such senders (§6).
 */
function decideForUnknownNode(hello: Hello, context: AdmissionContext): Admission {
  const { member, processAtAddress, isFromLeader, isResponse } = context;
  const problem = member === undefined ? 'stranger' : 'replaced';
  const description = member === undefined ? 'is not a member' : 'has a different data directory than before';
  const reason = `node ${hello.id} ${description}`;
  const isRejoinedMember = hasRejoined(hello, context);
  const mayBeNewMember = member === undefined || isFromLeader || isRejoinedMember;
  if (!mayBeNewMember || processAtAddress === 'another process') return refuse(problem, reason);
  return processAtAddress === undefined || (isRejoinedMember && isResponse)
    ? { type: 'unclear', reason }
    : { type: 'admitted' };
}

/** Whether the sender's data directory differs from the one that this node knows for its id. */
export function hasOtherIncarnation(
  hello: Hello,
  { member, remembered }: Pick<AdmissionContext, 'member' | 'remembered'>,
): boolean {
  return (member?.incarnation ?? remembered?.incarnation ?? hello.incarnation) !== hello.incarnation;
}

/** Whether the sender rejoined with a new data directory, in a change that this node has not committed yet. */
export function hasRejoined(
  hello: Hello,
  context: Pick<AdmissionContext, 'selfHello' | 'member' | 'remembered'>,
): boolean {
  // `memberAt` is the index of the last configuration entry in the sender's log that lists the sender's incarnation.
  return hasOtherIncarnation(hello, context) && (hello.memberAt ?? 0) > context.selfHello.commitIndex;
}

/** Whether a restarted peer's data is older than what its previous process reported. */
function hasOlderData(hello: Hello, remembered: RememberedPeer): boolean {
  // `atStart` is what the peer found on disk when it started. The current values would hide a loss after catching up.
  const { term, lastIndex } = hello.atStart ?? hello;
  return hello.startCount <= remembered.startCount || term < remembered.term || lastIndex < remembered.commitIndex;
}

export function describeMachineDifference({ id, machine }: Hello, self: Hello): string {
  const selfText = self.machine === null ? 'an unnamed one' : `"${self.machine}"`;
  return `node ${id} runs ${machine === null ? 'an unnamed machine' : `the machine "${machine}"`}, but this node runs ${selfText}`;
}

function refuse(problem: AdmissionProblem, reason: string): Admission {
  return { type: 'refused', problem, reason };
}
