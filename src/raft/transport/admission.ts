import type { Member } from '../model/configuration.ts';
import type { Hello, RememberedPeer } from '../ports.ts';

/** Whether a node accepts messages from another one. */
export type Admission =
  | { readonly type: 'admitted' }
  /** The result depends on which process responds at the node's address, or on entries that this node lacks. */
  | { readonly type: 'unclear'; readonly reason: string }
  | { readonly type: 'refused'; readonly problem: Problem; readonly reason: string };

/**
 * `foreign`: the node belongs to another cluster, or is incompatible. `twin`: it has the same id as this node.
 * `stranger`: it is not a member. `replaced`: the member with its id has another data directory. `outdated`: it was
 * started with an older copy of its data. In the last two cases, the node has lost votes and acknowledgements.
 */
export type Problem = (typeof PROBLEMS)[number];

export const PROBLEMS = ['foreign', 'twin', 'stranger', 'replaced', 'outdated'] as const;

export function isDataLoss(problem: unknown): problem is 'replaced' | 'outdated' {
  return problem === 'replaced' || problem === 'outdated';
}

/** What a node knows about another one. */
export interface View {
  readonly own: Hello;
  /** The level of the cluster, as far as this node has applied the log. */
  readonly level: number;
  /** The other node's entry in the current configuration. */
  readonly member: Member | undefined;
  readonly remembered: RememberedPeer | undefined;
  /**
   * Which process of the other node responded at its address. Undefined if none did: the address may be cut off from
   * this node, while the sender runs with a copy of the data.
   */
  readonly atItsAddress: 'it' | 'another process' | undefined;
  /** Whether only a leader sends this type of message. */
  readonly isFromLeader: boolean;
  /** Whether the message answers one of this node. It would count as the vote or acknowledgement of `member`. */
  readonly isResponse: boolean;
}

/** Decides whether a node accepts messages from another one. The reasons are clauses without a full stop. */
export function admit(hello: Hello, view: View): Admission {
  const { own, level, member, remembered, atItsAddress } = view;
  const node = `node ${hello.id}`;
  if (hello.clusterId !== own.clusterId)
    return refused('foreign', `${node} belongs to cluster ${hello.clusterId}, this node to ${own.clusterId}`);
  if (hello.format !== own.format)
    return refused('foreign', `${node} uses data format ${hello.format}, this node format ${own.format}`);
  if ((hello.levelMax ?? 0) < level)
    return refused('foreign', `${node} runs a version of raft that is too old for this cluster`);
  if (hello.machine !== own.machine && hello.machine !== null && own.machine !== null)
    return refused('foreign', `${node} runs the machine "${hello.machine}", this node "${own.machine}"`);
  if (hello.id === own.id) return refused('twin', `another process runs as ${node}`);

  // Also for a node that is no longer a member: its copy may be from before the removal.
  const isRestarted = remembered?.incarnation === hello.incarnation && remembered.run !== hello.run;
  if (isRestarted && isOlder(hello, remembered))
    return refused('outdated', `${node} was started with older data`);
  if (member === undefined || hasOtherData(hello, view)) return admitUnknown(hello, view);
  if (hello.isOutdated === true) return refused('outdated', `${node} has lost data`);
  if (remembered?.incarnation === hello.incarnation && !isRestarted) return { type: 'admitted' };
  switch (atItsAddress) {
    case undefined:
      return { type: 'unclear', reason: `${node} was restarted` };
    case 'another process':
      return refused(
        'outdated',
        `${node} runs with a copy of its data: another process responds at its address`,
      );
    case 'it':
      return { type: 'admitted' };
  }
}

/** This node's configuration may be out of date, and it gets the new one only if it takes requests from such nodes (§6). */
function admitUnknown(hello: Hello, view: View): Admission {
  const { member, atItsAddress, isFromLeader, isResponse } = view;
  const problem = member === undefined ? 'stranger' : 'replaced';
  const what = member === undefined ? 'is not a member' : 'does not have the data of the member with this id';
  const reason = `node ${hello.id} ${what}`;
  const isSuccessor = hasRejoined(hello, view);
  const isPossible = member === undefined || isFromLeader || isSuccessor;
  if (!isPossible || atItsAddress === 'another process') return refused(problem, reason);
  return atItsAddress === undefined || (isSuccessor && isResponse)
    ? { type: 'unclear', reason }
    : { type: 'admitted' };
}

/** Whether the sender has another data directory than the member that this node knows under its id. */
export function hasOtherData(
  hello: Hello,
  { member, remembered }: Pick<View, 'member' | 'remembered'>,
): boolean {
  return (member?.incarnation ?? remembered?.incarnation ?? hello.incarnation) !== hello.incarnation;
}

/** Whether the sender has taken the place of a member, in a change that this node has missed. */
export function hasRejoined(hello: Hello, view: Pick<View, 'own' | 'member' | 'remembered'>): boolean {
  return hasOtherData(hello, view) && (hello.memberAt ?? 0) > view.own.commitIndex;
}

/** Whether a process was started with data that lacks something the node had before. */
function isOlder(hello: Hello, remembered: RememberedPeer): boolean {
  const { term, lastIndex } = hello.atStart ?? hello;
  return (
    hello.startCount <= remembered.startCount || term < remembered.term || lastIndex < remembered.commitIndex
  );
}

function refused(problem: Problem, reason: string): Admission {
  return { type: 'refused', problem, reason };
}
