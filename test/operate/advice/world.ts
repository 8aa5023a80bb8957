// A cluster without processes: nodes, their disks and the faults on them, and what `raft status` would see of it.
// test/e2e/clusters/advice.test.ts confirms with real processes that commands do what this model says.

import type { NodeReport } from '../../../src/client/protocol/schema.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { Examination } from '../../../src/operate/advice/recovery-planner.ts';
import type { DirectoryState } from '../../../src/operate/advice/situation.ts';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation, type ProbeResult } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { planPeerProbes } from '../../../src/operate/health/peer-probes.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import { member, statusOf } from '../../cli/statuses.ts';
import { latency, statsWith } from '../health/reports.ts';

export interface Data {
  readonly owner: string;
  readonly cluster: Cluster;
  writes: readonly number[];
  term: number;
  /** Another log can repair a damaged `log`. Nothing repairs the `state`. */
  damage?: 'log' | 'state' | undefined;
  isDamageReported?: boolean;
  isOutdated?: boolean;
  /** Acknowledged writes that only this side of a divergence has. */
  divergent?: readonly number[] | undefined;
  /** The files were deleted under the running node, so its writes are only in memory. */
  isLogLost?: boolean | undefined;
  readonly recoveredFrom?: NodeReport['recoveredFrom'];
}

export interface Cluster {
  readonly id: string;
  members: readonly string[];
  acknowledged: readonly number[];
  leader?: ModelNode | undefined;
}

export interface ModelNode {
  readonly id: string;
  readonly name: string;
  readonly url: string;
  process: 'running' | 'paused' | 'stopped' | 'dead';
  data: Data | undefined;
  /** The node's data, on a disk that is not mounted. */
  unmounted?: Data | undefined;
  /** Whether the node is to join without data, as after a local recovery. */
  isNew?: boolean;
  obstacle?: 'port' | 'full' | 'unreadable' | undefined;
  isCut?: boolean;
}

export class World {
  /** Otherwise each node has a host of its own, and runs with `--established`. */
  readonly isLocal: boolean;
  readonly nodes: readonly ModelNode[];
  readonly clusters: Cluster[];
  #writeCount = 0;

  constructor(isLocal: boolean, size: number) {
    const ids = Array.from({ length: size }, (_, i) => String(i + 1));
    const cluster: Cluster = { id: 'first', members: ids, acknowledged: [] };
    this.isLocal = isLocal;
    this.clusters = [cluster];
    this.nodes = ids.map((id) => {
      const data = { owner: id, cluster, writes: [], term: 1 };
      return { id, name: `node${id}`, url: `http://10.0.0.${id}:7600`, process: 'running', data };
    });
    this.settle();
    this.write();
  }

  get newest(): Cluster {
    return requirePresent(this.clusters.at(-1), 'a cluster');
  }

  get leading(): readonly Cluster[] {
    return this.clusters.filter(({ leader }) => leader !== undefined);
  }

  /** Every cluster that has a leader acknowledges a write. */
  write(): void {
    for (const cluster of this.leading) {
      cluster.acknowledged = [...cluster.acknowledged, ++this.#writeCount];
      for (const { data } of this.#listVoting(cluster)) if (data) data.writes = [...data.writes, this.#writeCount];
    }
  }

  /** A node that follows a leader acknowledges a write that the others never get. */
  diverge(node: ModelNode): void {
    const { data } = node;
    if (data?.cluster.leader === undefined) return;
    const voting = this.#listVoting(data.cluster);
    if (!voting.includes(node) || voting.length === 1) return;
    data.divergent = [++this.#writeCount];
    data.cluster.acknowledged = [...data.cluster.acknowledged, this.#writeCount];
  }

  get isDataAtRisk(): boolean {
    return this.nodes.some(({ data }) => data?.divergent !== undefined || data?.isLogLost === true);
  }

  /** Lets the running nodes do what they do by themselves. */
  settle(): void {
    for (const node of this.nodes) if (node.process === 'stopped' && node.data?.isLogLost) node.data = undefined;
    for (const cluster of this.clusters) this.#elect(cluster);
    for (const node of this.nodes.filter(({ process }) => process === 'running')) {
      const cluster = node.data?.cluster ?? this.newest;
      const hasLeader = cluster.leader !== undefined && !node.isCut && !cluster.leader.isCut;
      const isMember = cluster.members.includes(node.id);
      if (node.data === undefined || (node.data.damage !== undefined && isMember)) {
        if (hasLeader) this.join(node, cluster);
        else if (node.data !== undefined) {
          node.data.isDamageReported = true;
          node.process = 'stopped';
        }
      } else if (node.data.damage !== undefined || (!isMember && hasLeader)) node.process = 'stopped';
    }
  }

  #elect(cluster: Cluster): void {
    const voting = this.#listVoting(cluster);
    const data = voting.flatMap((node) => node.data ?? []);
    const wasLeading = voting.some((node) => node === cluster.leader);
    if (2 * voting.length <= cluster.members.length) cluster.leader = undefined;
    else {
      if (!wasLeading) cluster.leader = voting[0];
      const [longest] = data.toSorted((a, b) => b.writes.length - a.writes.length);
      const writes = (wasLeading ? cluster.leader?.data : longest)?.writes ?? [];
      const term = Math.max(...data.map((each) => each.term)) + (wasLeading ? 0 : 1);
      for (const each of data) {
        // A follower reports a leader that lacks its committed entries, and keeps them.
        const missing = each.writes.filter((write) => !writes.includes(write));
        Object.assign(each, { writes, term }, missing.length > 0 && { divergent: missing });
      }
    }
  }

  #listVoting(cluster: Cluster): readonly ModelNode[] {
    return this.nodes.filter(
      (node) =>
        node.process === 'running' &&
        (!node.isCut || cluster.members.length === 1) &&
        cluster.members.includes(node.id) &&
        canVote(node.data, cluster),
    );
  }

  start(node: ModelNode): void {
    const hasOwnData = node.data === undefined ? node.isNew === true : node.data.owner === node.id;
    if (node.process === 'stopped' && node.obstacle === undefined && hasOwnData) node.process = 'running';
  }

  /** Gives up the node's data, and copies the leader's. */
  join(node: ModelNode, cluster: Cluster): void {
    const { writes, term } = requirePresent(cluster.leader?.data, 'the data of a leader');
    cluster.members = [...new Set([...cluster.members, node.id])].sort();
    Object.assign(node, { process: 'running', isNew: false, unmounted: undefined });
    node.data = { owner: node.id, cluster, writes, term };
  }

  recover(node: ModelNode): void {
    const { cluster: old, writes, term } = requirePresent(node.data, 'the data of the survivor');
    const id = `recovered-${this.clusters.length}`;
    const members = this.nodes.filter((each) => old.members.includes(each.id)).map(({ id, url }) => ({ id, url }));
    const recoveredFrom = { clusterId: old.id, successorId: id, lastIndex: writes.length, lastTerm: term, members };
    const cluster = { id, members: [node.id], acknowledged: writes };
    this.clusters.push(cluster);
    node.data = { owner: node.id, cluster, writes, term, recoveredFrom };
    for (const other of this.isLocal ? this.nodes.filter((each) => each !== node) : [])
      Object.assign(other, { data: undefined, unmounted: undefined, isNew: true });
  }

  /** Everything but the writes and terms, which only grow. */
  describe(): string {
    const omit = (key: string, value: unknown) => {
      if (key === 'cluster') return (value as Cluster).id;
      return key === 'writes' || key === 'term' ? undefined : value;
    };
    return JSON.stringify([this.nodes, this.clusters.map(({ members }) => members)], omit);
  }

  poll(isInPod = false): ClusterOverview {
    const results = this.nodes.map((node) => ({ url: node.url, response: this.#probe(node) }));
    const cut = this.nodes.filter(({ isCut }) => isCut);
    const userCuts = cut.flatMap(({ url }) =>
      this.nodes.flatMap((each) =>
        each.url === url
          ? []
          : [
              { from: url, to: each.url },
              { from: each.url, to: url },
            ],
      ),
    );
    const context = {
      knownNodes: this.nodes.map(({ id, name, url }) => ({ id, name, url })),
      ...(this.isLocal && { clusterId: this.newest.id, isCutByUser: cut.length > 0, userCuts }),
    };
    const peerProbes = planPeerProbes(buildObservation(results, context, 0)).map(({ from, to }) => {
      const isCut = cut.some(({ id }) => id === from || id === to);
      const target = requirePresent(this.nodes[Number(to) - 1], 'a node');
      return {
        from,
        to,
        response: isCut ? ({ type: 'unreachable', reason: 'no route' } as const) : this.#probe(target),
      };
    });
    return buildOverview(buildObservation(results, { ...context, peerProbes }, 0), { isLocal: this.isLocal, isInPod });
  }

  #probe(node: ModelNode): ProbeResult['response'] {
    if (node.process === 'dead') return { type: 'unreachable', reason: 'there is no route to its host' };
    if (node.obstacle === 'port') return { type: 'stranger', reason: 'another program answers there' };
    if (node.process === 'paused') return { type: this.isLocal ? 'paused' : 'silent', reason: 'there was no answer' };
    if (node.process === 'running')
      return node.data
        ? { type: 'report', report: this.#report(node, node.data) }
        : { type: 'starting', reason: 'it has no data yet' };
    if (!this.isLocal) return { type: 'refused', reason: `nothing is listening at ${new URL(node.url).host}` };
    const [directory, reason] = this.#examineDirectory(node);
    return { type: 'stopped', directory, reason };
  }

  #examineDirectory({ id, name, data, isNew, obstacle }: ModelNode): readonly [DirectoryState, string] {
    const path = `raft-data/${name}`;
    if (obstacle === 'unreadable') return [{ type: obstacle, path }, `this user may not read ${path}`];
    if (data === undefined)
      return isNew ? [{ type: 'new', path }, ''] : [{ type: 'empty', path }, `${path} has no data`];
    const owner = `node${data.owner}`;
    if (data.owner !== id) return [{ type: 'misplaced', owner, path }, `${path} has the data of ${owner}`];
    if (data.damage === 'state' || (data.damage === 'log' && data.isDamageReported))
      return [{ type: 'damaged', path }, `${path}/${data.damage} is damaged`];
    return obstacle === 'full' ? [{ type: obstacle, path }, 'its disk is full'] : [{ type: 'usable', path }, ''];
  }

  #report(
    node: ModelNode,
    { cluster, writes, term, isOutdated = false, isLogLost = false, recoveredFrom }: Data,
  ): NodeReport {
    const isHeard = ({ process, isCut, data }: ModelNode) =>
      process === 'running' && !isCut && data?.cluster === cluster;
    const memberNodes = this.nodes.filter(({ id }) => cluster.members.includes(id));
    const leaderId = ((!node.isCut || node === cluster.leader) && cluster.leader?.id) || null;
    const index = writes.length;
    const status = statusOf(node.id, {
      clusterId: cluster.id,
      version: '0.9.0',
      role: leaderId === node.id ? 'leader' : 'follower',
      leaderId,
      term,
      isOutdated,
      ...{ lastIndex: index, commitIndex: index, lastApplied: index },
      name: node.name,
      members: memberNodes.map((each) => member(each.id, { url: each.url, isHeard: isHeard(each), matchIndex: index })),
    });
    const peers = memberNodes
      .filter((each) => each !== node)
      .map((each) => {
        const lastContactMs = isHeard(each) && !node.isCut ? 5 : 60_000;
        return { id: nodeId(each.id), lastContactMs, roundTrip: latency(1).recent, lagMs: 0, snapshotBytes: null };
      });
    const differences = memberNodes
      .filter((each) => each !== node && (each.data?.divergent ?? node.data?.divergent) !== undefined)
      .map(({ id }) => ({ id: nodeId(id), after: logIndex(0), through: logIndex(1) }));
    const stats = statsWith({ peers, differences });
    return { status, stats: { ...stats, disk: { ...stats.disk, isLogLost } }, recoveredFrom };
  }

  /** What `raft recover plan` finds in the directories of the newest cluster. */
  examine(): Examination {
    const cluster = this.newest;
    const toExamined = ({ id, name, url }: ModelNode) => ({ id, name, url, directory: `raft-data/${name}` });
    const members = this.nodes.filter(({ id }) => cluster.members.includes(id));
    const read = members.filter(
      ({ data, process, obstacle }) => data?.cluster === cluster && process !== 'dead' && obstacle !== 'unreadable',
    );
    const getLength = ({ data }: ModelNode) => data?.writes.length ?? 0;
    const [best] = read.filter(({ data }) => data?.damage !== 'log').toSorted((a, b) => getLength(b) - getLength(a));
    const voting = read.filter(({ data }) => canVote(data, cluster));
    const mendable = read.filter(({ data }) => best !== undefined && data?.damage === 'log' && !data.isOutdated);
    const canElect = (group: readonly ModelNode[]) =>
      2 * group.length > members.length && Math.max(...group.map(getLength)) === Math.max(...read.map(getLength));
    const isRepairEnough = canElect([...voting, ...mendable]);
    const repairable = canElect(voting)
      ? []
      : mendable.filter((node) => isRepairEnough || getLength(node) > getLength(best ?? node));
    return {
      isLocal: this.isLocal,
      best: best && toExamined(best),
      canRegainQuorum: isRepairEnough,
      voting: voting.map(toExamined),
      repairable: repairable.map(toExamined),
      lost: read.filter((node) => this.isLocal && !voting.includes(node) && !repairable.includes(node)),
      damaged: read.filter(({ data }) => data?.damage === 'log').map(toExamined),
      missing: members.filter((node) => !read.includes(node)),
      running: this.nodes.filter(({ process }) => this.isLocal && process !== 'stopped'),
    };
  }
}

function canVote(data: Data | undefined, cluster: Cluster): boolean {
  return data?.cluster === cluster && data.damage === undefined && data.isOutdated !== true;
}

type Fault = (node: ModelNode, world: World) => unknown;

function stop(node: ModelNode): void {
  if (node.process !== 'dead') node.process = 'stopped';
}

const whileDown =
  (fault: Fault): Fault =>
  (node, world) => {
    stop(node);
    if (node.data?.isLogLost) node.data = undefined;
    fault(node, world);
  };

const COMMON_FAULTS = {
  kill: stop,
  start: (node, world) => world.start(node),
  pause: (node) => node.process === 'running' && Object.assign(node, { process: 'paused' }),
  cut: (node) => Object.assign(node, { isCut: true }),
  squat: whileDown((node) => Object.assign(node, { obstacle: 'port' })),
  fill: whileDown((node) => Object.assign(node, { obstacle: 'full' })),
  wipe: whileDown((node) => Object.assign(node, { data: undefined, unmounted: undefined })),
  unmount: whileDown((node) => Object.assign(node, { data: undefined, unmounted: node.data ?? node.unmounted })),
  'flip-log': whileDown(({ data }) => data && Object.assign(data, { damage: data.damage ?? 'log' })),
  'flip-state': whileDown(({ data }) => data && Object.assign(data, { damage: data.damage ?? 'state' })),
  'old-copy': whileDown((node, world) => {
    // Only peers can notice it.
    if (node.data && node.data.cluster.members.length > 1) Object.assign(node.data, { writes: [], isOutdated: true });
    world.start(node);
  }),
  /** An old copy that no peer recognizes. */
  'hidden-copy': whileDown(({ data }) => data && Object.assign(data, { writes: [], divergent: undefined })),
  diverge: (node, world) => world.diverge(node),
  'lose-log': ({ process, data }) => process === 'running' && data && Object.assign(data, { isLogLost: true }),
  swap: whileDown((node, { nodes }) => {
    const other = requirePresent(nodes.at(node === nodes.at(-1) ? -2 : -1), 'another node');
    stop(other);
    if (node.data && other.data) [node.data, other.data] = [other.data, node.data];
  }),
  remove: whileDown(({ id }, world) => {
    world.settle();
    const { newest } = world;
    if (newest.leader !== undefined) newest.members = newest.members.filter((each) => each !== id);
  }),
} satisfies Record<string, Fault>;

const LOCAL_FAULTS = { forbid: whileDown((node) => Object.assign(node, { obstacle: 'unreadable' })) } satisfies Record<
  string,
  Fault
>;

/** Somebody gives up the others, and recovers this node. */
function recover(node: ModelNode, world: World): void {
  if (node.data?.isLogLost) return;
  if (node.data?.owner !== node.id || node.data.damage === 'log' || world.clusters.length > 1) return;
  for (const each of world.nodes) stop(each);
  world.settle();
  world.recover(node);
  world.start(node);
}

const HOST_FAULTS = {
  die: (node) => Object.assign(node, { process: 'dead', data: undefined, unmounted: undefined }),
  recover,
  'recover-behind': whileDown((node, world) => {
    world.settle();
    world.write();
    recover(node, world);
  }),
} satisfies Record<string, Fault>;

const FAULTS: Readonly<Record<string, Fault>> = { ...COMMON_FAULTS, ...LOCAL_FAULTS, ...HOST_FAULTS };

export function listFaults(isLocal: boolean): readonly string[] {
  return Object.keys({ ...COMMON_FAULTS, ...(isLocal ? LOCAL_FAULTS : HOST_FAULTS) });
}

/** `incident` is a list such as `kill.123 wipe.2`: faults, each with the nodes that it hits. Writes go on in between. */
export function breakWorld(isLocal: boolean, size: number, incident: string): World {
  const world = new World(isLocal, size);
  for (const [name = '', ids = ''] of incident
    .split(' ')
    .filter(Boolean)
    .map((fault) => fault.split('.'))) {
    for (const node of world.nodes.filter(({ id }) => ids.includes(id)))
      requirePresent(FAULTS[name], name)(node, world);
    world.settle();
    world.write();
  }
  return world;
}
