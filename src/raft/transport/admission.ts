// Decides whether to accept messages from another node, based on its hello (the handshake header sent with each
// message). An `incarnation` identifies a node's data directory, and a `run` identifies one process started on it.

import type { Member } from '../model/configuration.ts';
import type { Hello, RememberedPeer } from '../ports.ts';

/** The decision whether to accept messages from another node. */
export type Admission =
  | { readonly type: 'admitted' }
  /**
   * No decision yet: it depends on which process responds at the sender's address, or on entries that this node
   * lacks.
   */
  | { readonly type: 'unclear'; readonly reason: string }
  | { readonly type: 'refused'; readonly problem: AdmissionProblem; readonly reason: string };

/**
 * Why a sender is rejected:
 * - `foreign`: it belongs to another cluster, or is incompatible.
 * - `twin`: it has the same id as this node.
 * - `stranger`: it is not a member.
 * - `replaced`: its data directory is not that of the member with its id.
 * - `outdated`: it was started on an older copy of its data.
 *
 * In the last two cases, the sender has lost votes and acknowledgements.
 */
export type AdmissionProblem = (typeof ADMISSION_PROBLEMS)[number];

export const ADMISSION_PROBLEMS = ['foreign', 'twin', 'stranger', 'replaced', 'outdated'] as const;

export function isDataLoss(problem: unknown): problem is 'replaced' | 'outdated' {
  return problem === 'replaced' || problem === 'outdated';
}

/** What this node knows about itself, the sender and the message when it decides on admission. */
export interface AdmissionContext {
  /** This node's own hello. */
  readonly own: Hello;
  /** The cluster feature level as of this node's last applied entry. */
  readonly level: number;
  /** The sender's entry in the current configuration; undefined if it is not a member. */
  readonly member: Member | undefined;
  /** What this node has recorded from the sender's earlier hellos. */
  readonly remembered: RememberedPeer | undefined;
  /**
   * Which process responded at the sender's address: the sender (`it`), or another process of the same node.
   * Undefined if none did: the address may be partitioned from this node while the sender runs on a copy of the data.
   */
  readonly atItsAddress: 'it' | 'another process' | undefined;
  /** Whether only a leader sends this type of message. */
  readonly isFromLeader: boolean;
  /**
   * Whether the message is a response to this node's request, and so would count as the vote or acknowledgement of
   * `member`.
   */
  readonly isResponse: boolean;
}

/** Decides whether to accept messages from the sender of `hello`. Each reason is a clause without a full stop. */
export function decideAdmission(hello: Hello, context: AdmissionContext): Admission {
  const { own, level, member, remembered, atItsAddress } = context;
  const node = `node ${hello.id}`;
  if (hello.clusterId !== own.clusterId)
    return refuse('foreign', `${node} belongs to cluster ${hello.clusterId}, this node to ${own.clusterId}`);
  if (hello.format !== own.format)
    return refuse('foreign', `${node} uses data format ${hello.format}, this node format ${own.format}`);
  if ((hello.levelMax ?? 0) < level)
    return refuse('foreign', `${node} runs a version of raft that is too old for this cluster`);
  if (hello.machine !== own.machine && hello.machine !== null && own.machine !== null)
    return refuse('foreign', `${node} runs the machine "${hello.machine}", this node "${own.machine}"`);
  if (hello.id === own.id) return refuse('twin', `another process runs as ${node}`);

  // Check non-members too: their copy of the data may predate their removal.
  const isRestarted = remembered?.incarnation === hello.incarnation && remembered.run !== hello.run;
  if (isRestarted && hasOlderData(hello, remembered))
    return refuse('outdated', `${node} was started with older data`);
  if (member === undefined || hasOtherIncarnation(hello, context))
    return decideForUnknownNode(hello, context);
  if (hello.isOutdated === true) return refuse('outdated', `${node} has lost data`);
  if (remembered?.incarnation === hello.incarnation && !isRestarted) return { type: 'admitted' };
  switch (atItsAddress) {
    case undefined:
      return { type: 'unclear', reason: `${node} was restarted` };
    case 'another process':
      return refuse(
        'outdated',
        `${node} runs with a copy of its data: another process responds at its address`,
      );
    case 'it':
      return { type: 'admitted' };
  }
}

/**
 * Decides on a sender that is not a member, or has an unexpected data directory. This node's configuration may be out
 * of date, and it can learn the new one only by accepting requests from such nodes (§6).
 */
function decideForUnknownNode(hello: Hello, context: AdmissionContext): Admission {
  const { member, atItsAddress, isFromLeader, isResponse } = context;
  const problem = member === undefined ? 'stranger' : 'replaced';
  const description =
    member === undefined ? 'is not a member' : 'does not have the data of the member with this id';
  const reason = `node ${hello.id} ${description}`;
  const isSuccessor = hasRejoined(hello, context);
  const isPlausible = member === undefined || isFromLeader || isSuccessor;
  if (!isPlausible || atItsAddress === 'another process') return refuse(problem, reason);
  return atItsAddress === undefined || (isSuccessor && isResponse)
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

/** Whether the sender has replaced the member with its id, in a membership change that this node has missed. */
export function hasRejoined(
  hello: Hello,
  context: Pick<AdmissionContext, 'own' | 'member' | 'remembered'>,
): boolean {
  return hasOtherIncarnation(hello, context) && (hello.memberAt ?? 0) > context.own.commitIndex;
}

/** Whether a process was started on data that is older than what the node reported before. */
function hasOlderData(hello: Hello, remembered: RememberedPeer): boolean {
  const { term, lastIndex } = hello.atStart ?? hello;
  return (
    hello.startCount <= remembered.startCount || term < remembered.term || lastIndex < remembered.commitIndex
  );
}

function refuse(problem: AdmissionProblem, reason: string): Admission {
  return { type: 'refused', problem, reason };
}
