import { compareNodes } from '../../client/protocol/compare-nodes.ts';
import {
  findLeaderNamedByQuorum,
  findLeaderWithQuorum,
  findNewestConfiguration,
} from '../../client/protocol/leadership.ts';
import type { NodeProbeFailure, NodeProbeResult } from '../../client/protocol/peer-answer.ts';
import type { MemberStatus, NodeReport, NodeStatus } from '../../client/protocol/schema.ts';
import type { Denial } from '../../lib/denial.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import type { BlockedLink } from '../../lib/link-faults.ts';
import { withoutScheme } from '../../lib/node-url.ts';
import type { ClockReading } from './clock-reading.ts';
import type { NodeOverview } from './overview.ts';

export interface AddressAnswer {
  readonly url: string;
  /** Whether it is the answer to an earlier question, and the node has not answered the last one yet. */
  readonly isLate?: boolean;
  readonly answer: NodeProbeResult | ProbeFailure;
  /** When it last answered with a report, in milliseconds since 1970. */
  readonly answeredAtMs?: number | undefined;
  /** Undefined without a report. */
  readonly clock?: ClockReading | undefined;
}

/**
 * Why this machine has no report from a node. `stopped`: its process is on this machine, and does not run. `foreign`:
 * a node of another cluster answers at its address.
 */
export interface ProbeFailure {
  readonly type: NodeProbeFailure['type'] | 'stopped' | 'foreign';
  /** A clause about the node. */
  readonly reason: string;
  /** The cause of `forbidden`. Releases up to 0.2.0 send none, so rules read it with `findDenial`. */
  readonly denial?: Denial;
  /** Whether the node has reported that its data is damaged or gone. */
  readonly isDamaged?: boolean;
  /** The id of the node that answers in its place, if the type is `foreign`. */
  readonly foreignId?: string;
  /** That node has never had a leader. */
  readonly isNew?: boolean;
  /** What helps, if it is known: for a node that stopped with an error, what the node itself has suggested. */
  readonly suggestions?: readonly string[];
}

/** The result when one member requests the report of another one. */
export interface PeerProbe {
  readonly from: string;
  readonly to: string;
  readonly answer: NodeProbeResult | ProbeFailure;
}

/** A node, listed once even if it has several addresses. */
export interface ObservedNode {
  readonly id: string | null;
  /** Its name, else its address. */
  readonly name: string;
  readonly url: string;
  readonly state: NodeOverview['state'];
  readonly report: NodeReport | null;
  /** Whether its report is older than those of the others. */
  readonly isLate: boolean;
  /** Undefined if it answers this machine. Another node may have passed its report on. */
  readonly probeFailure: ProbeFailure | undefined;
  /** When it last answered this machine, even if it does not any more. */
  readonly answeredAtMs: number | undefined;
  /** Undefined if it does not answer this machine: when it read its clock is not known. */
  readonly clock: ClockReading | undefined;
}

export type RunningNode = ObservedNode & { readonly report: NodeReport };

export function isRunning(node: ObservedNode): node is RunningNode {
  return node.report !== null;
}

/** The answers of all nodes at one moment. */
export interface Observation {
  readonly atMs: number;
  readonly nodes: readonly ObservedNode[];
  /** The leader that a majority follows. */
  readonly leader: NodeReport | null;
  /** A leader that a majority still hears from, although its report is not available. */
  readonly silentLeader: ObservedNode | null;
  /** The leader's status, else that of the node that knows the newest configuration. */
  readonly source: NodeStatus | null;
  readonly peerProbes: readonly PeerProbe[];
  /** Whether `raft cluster partition` has cut links of this cluster. */
  readonly isCutByUser: boolean;
  readonly userCuts: readonly BlockedLink[];
  /** The last errors of nodes of a local cluster that restart again and again, by id. */
  readonly lastErrors: ReadonlyMap<string, string>;
  readonly copies: readonly NodeCopy[];
}

/** A second process with the id of a node, at another address. */
export interface NodeCopy {
  readonly node: ObservedNode;
  readonly url: string;
}

/** Input besides the answers of the nodes. */
export interface ObservationContext {
  readonly known: readonly KnownNode[];
  /** Default: the cluster to which most of the nodes belong that answer. */
  readonly clusterId?: string | undefined;
  readonly peerProbes?: readonly PeerProbe[];
  readonly isCutByUser?: boolean;
  readonly userCuts?: readonly BlockedLink[];
  readonly lastErrors?: ReadonlyMap<string, string>;
}

/** Combines the answers. The other nodes know which member has an address that does not answer. */
export function observe(
  answers: readonly AddressAnswer[],
  context: ObservationContext,
  atMs: number,
): Observation {
  const { known, isCutByUser = false, userCuts = [], lastErrors = new Map() } = context;
  const clusterId = context.clusterId ?? clusterOfMost(answers);
  const peerProbes = (context.peerProbes ?? []).map(({ from, to, answer }) => ({
    from,
    to,
    answer: ofNode(ofCluster(answer, clusterId), to),
  }));
  const own = answers.map((each) => ({ ...each, answer: ofCluster(each.answer, clusterId) }));
  const passedOn = new Map(
    peerProbes.flatMap(({ to, answer }) => (answer.type === 'report' ? [[to, answer.report] as const] : [])),
  );
  const members = [...own.map(({ answer }) => answer), ...peerProbes.map(({ answer }) => answer)].flatMap(
    (answer) => (answer.type === 'report' ? answer.report.status.members : []),
  );
  const nodes = new Map<string, ObservedNode>();
  const copies: NodeCopy[] = [];
  const current = findNewestConfiguration(
    own.flatMap(({ answer }) => (answer.type === 'report' ? answer.report.status : [])),
  );
  const isAtItsAddress = ({ url, answer }: AddressAnswer): boolean =>
    answer.type === 'report' &&
    current?.members.some((member) => member.id === answer.report.status.id && member.url === url) === true;
  // Of two processes with one id, the members know the one at the address in their configuration.
  const right = withoutMistaken(own, current?.members ?? []);
  const byAddress = [...right.filter(isAtItsAddress), ...right.filter((each) => !isAtItsAddress(each))];
  for (const { url, answer, answeredAtMs, clock, isLate = false } of byAddress) {
    const direct = answer.type === 'report' ? answer.report : null;
    const about = known.find((node) => node.url === url);
    const id = direct?.status.id ?? about?.id ?? members.find((member) => member.url === url)?.id ?? null;
    const report = direct ?? passedOn.get(id ?? '') ?? null;
    const name = report?.status.name || known.find((node) => node.id === id)?.name || withoutScheme(url);
    const first = nodes.get(id ?? url);
    if (first?.report != null) {
      // A node that has moved does not answer at its old address, and one process can have several addresses.
      if (direct !== null && direct.status.pid !== first.report.status.pid) copies.push({ node: first, url });
      continue;
    }
    const probeFailure = answer.type === 'report' ? undefined : answer;
    nodes.set(id ?? url, {
      id,
      name,
      url,
      report,
      probeFailure,
      state: stateOf(report, probeFailure),
      isLate,
      answeredAtMs,
      clock: direct === null ? undefined : clock,
    });
  }
  const reports = [...nodes.values()].flatMap(({ report }) => report ?? []);
  const statuses = reports.map(({ status }) => status);
  const mute = [...nodes.values()].filter((node) => isMute(node, peerProbes)).flatMap(({ id }) => id ?? []);
  const leader = findLeaderWithQuorum(statuses, mute);
  const source = leader ?? findNewestConfiguration(statuses) ?? null;
  for (const { id, url } of source?.members ?? []) {
    // Another member may have been given the same address.
    const there = [...nodes.values()].find((node) => node.url === url);
    if (nodes.has(id) || url === null || there === undefined) continue;
    const name = known.find((node) => node.id === id)?.name ?? `node ${id}`;
    const probeFailure = there.report === null ? there.probeFailure : takenBy(there.report);
    const node = { id, name, url, report: null, probeFailure, state: stateOf(null, probeFailure) };
    nodes.set(id, { ...node, isLate: false, answeredAtMs: undefined, clock: undefined });
  }
  const named = findLeaderNamedByQuorum([...nodes.values()].flatMap(lastingStatus));
  const silentLeader = [...nodes.values()].find((node) => node.id === named && mayLead(node));
  return {
    atMs,
    nodes: [...nodes.values()].sort(compareNodes),
    silentLeader: leader === undefined ? (silentLeader ?? null) : null,
    leader: reports.find(({ status }) => status === leader) ?? null,
    source,
    peerProbes,
    isCutByUser,
    userCuts,
    lastErrors,
    copies,
  };
}

/**
 * The answers, without those of a process at the address of another member, if it also answers at its own. Then this machine
 * takes one name for the other.
 */
function withoutMistaken(
  answers: readonly AddressAnswer[],
  members: readonly MemberStatus[],
): readonly AddressAnswer[] {
  const addressOf = (id: string) => members.find((member) => member.id === id)?.url;
  const isAtHome = ({ id, pid }: NodeStatus) =>
    answers.some(
      ({ url, answer }) =>
        url === addressOf(id) &&
        answer.type === 'report' &&
        answer.report.status.id === id &&
        answer.report.status.pid === pid,
    );
  return answers.map((each) => {
    const { url, answer } = each;
    if (answer.type !== 'report') return each;
    const { status } = answer.report;
    const isOfAnother = members.some((member) => member.url === url) && addressOf(status.id) !== url;
    return isOfAnother && isAtHome(status) ? { ...each, answer: takenBy(answer.report) } : each;
  });
}

/**
 * Whether a node may be well, and only this machine cannot ask it. Its leader knows whether it hears it. That is from before the
 * node had time to answer, so another node must not miss it now. One whose certificate is refused keeps its connections.
 */
function isMute({ id, report, probeFailure }: ObservedNode, peerProbes: readonly PeerProbe[]): boolean {
  if (report !== null || probeFailure === undefined) return false;
  if (probeFailure.type === 'forbidden') return true;
  const isMissed = peerProbes.some(({ to, answer }) => to === id && answer.type !== 'report');
  return !isMissed && ['silent', 'unreachable', 'unresolved'].includes(probeFailure.type);
}

/** A heartbeat is never this late. */
const UNHEARD_MS = 2_000;

/** The status of a node, unless it has not taken back that it follows a leader which it does not hear any more. */
function lastingStatus({ report, isLate }: ObservedNode): readonly NodeStatus[] {
  if (report === null || isLate) return [];
  const { status, stats } = report;
  const contact = stats.peers.find(({ id }) => id === status.leaderId);
  return (contact?.lastContactMs ?? 0) < UNHEARD_MS ? [status] : [{ ...status, leaderId: null }];
}

/** Whether a node may be the leader that the others name. They need a moment to notice that its process has ended. */
function mayLead({ state, report }: ObservedNode): boolean {
  return report === null && (state === 'silent' || state === 'unreachable');
}

/** The cluster that has the most of these addresses in its configuration. */
function clusterOfMost(answers: readonly AddressAnswer[]): string | undefined {
  const statuses = answers.flatMap(({ answer }) => (answer.type === 'report' ? answer.report.status : []));
  const claimsOf = (clusterId: string): number => {
    const members = statuses
      .filter((status) => status.clusterId === clusterId)
      .flatMap((status) => status.members);
    return answers.filter(({ url }) => members.some((member) => member.url === url)).length;
  };
  // After a restore, the old and the new cluster claim the same addresses.
  const nodesOf = (wanted: string) => statuses.filter(({ clusterId }) => clusterId === wanted).length;
  return statuses
    .map(({ clusterId }) => clusterId)
    .toSorted((a, b) => claimsOf(b) - claimsOf(a) || nodesOf(b) - nodesOf(a))[0];
}

/** A different node may answer at the address of this one. */
function ofNode(answer: AddressAnswer['answer'], id: string): AddressAnswer['answer'] {
  return answer.type === 'report' && answer.report.status.id !== id ? takenBy(answer.report) : answer;
}

function takenBy({ status }: NodeReport): ProbeFailure {
  return {
    type: 'stranger',
    foreignId: status.id,
    reason: `${status.name || `node ${status.id}`} answers there`,
  };
}

function ofCluster(answer: AddressAnswer['answer'], clusterId: string | undefined): AddressAnswer['answer'] {
  if (answer.type !== 'report' || answer.report.status.clusterId === clusterId) return answer;
  const { id, name, pid, clusterId: other, commitIndex } = answer.report.status;
  return {
    type: 'foreign',
    foreignId: id,
    isNew: commitIndex === 0,
    reason: `a node of the cluster ${other} answers there: ${name || `node ${id}`}, process ${pid}`,
  };
}

function stateOf(report: NodeReport | null, probeFailure: ProbeFailure | undefined): NodeOverview['state'] {
  if (report !== null || probeFailure === undefined) return 'running';
  switch (probeFailure.type) {
    case 'refused':
      return 'stopped';
    // The node itself may run elsewhere, or belong to the other cluster.
    case 'stranger':
    case 'foreign':
    case 'forbidden':
    case 'unresolved':
      return 'unreachable';
    default:
      return probeFailure.type;
  }
}
