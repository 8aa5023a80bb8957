// Nodes under `--auto-join`, reduced to their real decisions and what they store. Raft is taken as given: a cluster has a
// leader while a majority of its voters run, and a membership change is one step.

import { parsePeers } from '../../../src/client/addresses.ts';
import type { MemberStatus } from '../../../src/client/protocol/schema.ts';
import { hasBootstrappedBoth } from '../../../src/node/cluster-id.ts';
import {
  type Answer,
  chooseLeader,
  decideBootstrap,
  decideRejoin,
  formatOffer,
  groupByCluster,
  type Volume,
} from '../../../src/node/membership/decide.ts';
import {
  chooseRejoinSuffrage,
  decideJoinStep,
  findPendingJoin,
  isRemovalFinal,
  type JoinOptions,
  type JoinSuffrage,
} from '../../../src/node/membership/decide-step.ts';
import { member, statusOf } from '../../cli/statuses.ts';

/** The limits that the manual lists, in docs/guides/deploy.md and in decisions 28 and 30. */
export type Exception =
  | 'a majority of nodes lose their volumes'
  | 'all initial members lose their volumes'
  | 'the first member loses its volume during the bootstrap'
  | 'a sole initial member needs --join to find the others'
  | 'a demoted node loses its volume during a rejoin';

export interface Setup {
  readonly nodeCount: number;
  readonly initialCount: number;
  /** Whether `--join` resolves to all nodes. */
  readonly hasJoin: boolean;
  /** From `--cluster-id`. Every bootstrap then has this cluster id, and only its roster tells it from another. */
  readonly chosenId?: string;
}

type Member = Pick<MemberStatus, 'id' | 'part' | 'incarnation' | 'origin'>;

interface Configuration {
  readonly index: number;
  readonly members: readonly Member[];
}

interface Cluster extends Configuration {
  /** The roster. */
  readonly id: string;
  readonly hasLed: boolean;
  /** For each initial member, the first volume that has taken its place. */
  readonly initialVolumes: readonly (string | undefined)[];
}

interface Data {
  readonly clusterId: string;
  readonly incarnation: string;
  readonly isInitial: boolean;
  readonly configuration: Configuration;
  readonly addedAt?: number | undefined;
  readonly met?: readonly string[];
  readonly isDamaged?: boolean;
  readonly isOutdated?: boolean;
}

/** A node can crash between a decision and its effect (`bootstrapping`), and in the middle of a rejoin (`leaving`). */
type Process =
  | { readonly type: 'down' | 'offering' | 'leaving' }
  | { readonly type: 'bootstrapping'; readonly clusterId: string }
  | { readonly type: 'waiting'; readonly state: Volume['state'] }
  | { readonly type: 'running'; readonly isReady: boolean };

interface Node {
  readonly id: string;
  readonly process: Process;
  /** Stands for the randomness in tokens and incarnations. */
  readonly generation: number;
  readonly askedRole: JoinSuffrage;
  /** Empty once it is used. */
  readonly token?: string | undefined;
  readonly savedJoin?: JoinOptions['part'] | undefined;
  readonly hasJoinedAsLearner?: boolean | undefined;
  readonly data?: Data | undefined;
}

export interface World {
  readonly nodes: readonly Node[];
  readonly clusters: readonly Cluster[];
  readonly exceptions: readonly Exception[];
}

export interface Step {
  readonly label: string;
  readonly world: World;
}

const DOWN: Process = { type: 'down' };
const urlOf = (id: string) => `http://node-${id}`;
const listIds = (count: number) => Array.from({ length: count }, (_, position) => String(position + 1));
const findIn = ({ members }: Configuration, id: string) => members.find((each) => each.id === id);

function setNode(world: World, id: string, change: Partial<Node>): World {
  return { ...world, nodes: world.nodes.map((node) => (node.id === id ? { ...node, ...change } : node)) };
}

/** Replaces or removes a member. */
function setMember(world: World, cluster: Cluster, id: string, changed?: Member): World {
  const members = [...cluster.members.filter((each) => each.id !== id), ...(changed ? [changed] : [])];
  const next = { ...cluster, index: cluster.index + 1, members: members.sort((a, b) => a.id.localeCompare(b.id)) };
  return { ...world, clusters: world.clusters.map((each) => (each.id === cluster.id ? next : each)) };
}

function isListed({ id, data }: Node, configuration: Configuration): boolean {
  const listed = findIn(configuration, id);
  return (
    listed !== undefined && (listed.incarnation === null ? !!data?.isInitial : listed.incarnation === data?.incarnation)
  );
}

function hasDataOf(node: Node, cluster: Cluster): boolean {
  return (
    node.data?.clusterId === cluster.id && isListed(node, cluster) && !node.data.isDamaged && !node.data.isOutdated
  );
}

function hasMajority({ nodes }: World, cluster: Cluster, counts: (node: Node) => boolean): boolean {
  const voters = nodes.filter(({ id }) => findIn(cluster, id)?.part === 'voter');
  return 2 * voters.filter(counts).length > voters.length;
}

function hasLeader(world: World, cluster: Cluster, withoutId?: string): boolean {
  const isVoting = (node: Node) => node.id !== withoutId && node.process.type === 'running' && hasDataOf(node, cluster);
  return hasMajority(world, cluster, isVoting);
}

export function listWritableClusters(world: World): readonly Cluster[] {
  return world.clusters.filter((cluster) => hasLeader(world, cluster));
}

/** Whether a volume stands for an initial member whose votes were cast from another volume. */
export function hasReusedIdentity({ nodes, clusters }: World): boolean {
  return nodes.some(
    ({ data }) => data?.isInitial && !clusters.some((each) => each.initialVolumes.includes(data.incarnation)),
  );
}

/** Whether an initial member's volume exists beside one that may have got a vote from its predecessor. */
export function hasReplacedVoter({ nodes }: World): boolean {
  const met = nodes.flatMap(({ data }) => data?.met ?? []);
  return nodes.some(
    ({ id, data }) => data?.isInitial && met.some((each) => each.startsWith(`i${id}g`) && each !== data.incarnation),
  );
}

/** Records in each running volume which initial volumes run beside it. */
function recordMeetings(world: World): World {
  const running = world.nodes.filter(({ process }) => process.type === 'running');
  const initial = running.flatMap(({ data }) => (data?.isInitial ? data.incarnation : []));
  const meet = (data: Data) => ({ ...data, met: [...new Set([...(data.met ?? []), ...initial])].sort() });
  const nodes = world.nodes.map((node) =>
    running.includes(node) && node.data ? { ...node, data: meet(node.data) } : node,
  );
  return { ...world, nodes };
}

/** Whether all nodes are ready in one cluster, each in the role that was asked for. */
export function isComplete(world: World): boolean {
  return world.clusters.some((cluster) =>
    world.nodes.every(
      (node) =>
        node.process.type === 'running' &&
        node.process.isReady &&
        hasDataOf(node, cluster) &&
        findIn(cluster, node.id)?.part === node.askedRole,
    ),
  );
}

function toStatus(id: string, clusterId: string, { index, members }: Configuration) {
  return statusOf(id, {
    clusterId,
    lastApplied: index,
    members: members.map((each) => member(each.id, each)),
    configuration: { index, phase: 'stable', waitsFor: [] },
  });
}

export class ClusterModel {
  readonly #setup: Setup;
  readonly #peers;

  constructor(setup: Setup) {
    this.#setup = setup;
    const addresses = listIds(setup.initialCount).map((id) => `${id}=${urlOf(id)}`);
    this.#peers = parsePeers(addresses.join());
  }

  start(): World {
    const nodes = listIds(this.#setup.nodeCount).map(
      (id): Node => ({ id, process: DOWN, generation: 0, askedRole: 'voter' }),
    );
    return { nodes, clusters: [], exceptions: [] };
  }

  /** Lists what the nodes can do by themselves. */
  listSteps(world: World): readonly Step[] {
    return world.nodes.flatMap((node) =>
      this.#finish(node, {
        [`is ${node.process.type}, and goes on`]: this.#advance(world, node),
        'copies the log': this.#replicate(world, node),
        'hears from another cluster': this.#hearFromOtherCluster(world, node),
      }),
    );
  }

  listFaults(world: World): readonly Step[] {
    return world.nodes.flatMap((node) =>
      this.#finish(node, {
        crashes: node.process.type === 'down' ? undefined : setNode(world, node.id, { process: DOWN }),
        'is wiped': node.token === undefined ? undefined : this.#wipe(world, node),
        'is damaged': this.#damage(world, node),
        'is demoted': this.#demote(world, node),
      }),
    );
  }

  #finish({ id }: Node, outcomes: Record<string, World | undefined>): readonly Step[] {
    return Object.entries(outcomes).flatMap(([action, world]) => {
      if (world === undefined) return [];
      const clusters = world.clusters.map((each) => ({ ...each, hasLed: each.hasLed || hasLeader(world, each) }));
      const next = { ...world, clusters };
      return { label: `node ${id} ${action}`, world: this.#setup.chosenId ? recordMeetings(next) : next };
    });
  }

  #wipe(before: World, node: Node): World {
    const { id, askedRole, generation } = node;
    const blank: Node = { id, askedRole, generation: generation + 1, process: DOWN };
    const world = { ...before, nodes: before.nodes.map((each) => (each === node ? blank : each)) };
    const initial = world.nodes.slice(0, this.#setup.initialCount);
    const later = world.nodes.slice(this.#setup.initialCount);
    const isInitialLost = initial.every((each) => !each.data) && later.some((each) => each.data);
    const isUnlisted = world.clusters.some((each) => each.hasLed && !findIn(each, id));
    if (isInitialLost && !this.#setup.hasJoin) return except(world, 'all initial members lose their volumes');
    if (askedRole === 'learner' && isUnlisted) return except(world, 'a demoted node loses its volume during a rejoin');
    return exceptLoss(world, node);
  }

  #damage(before: World, node: Node): World | undefined {
    const { id, data } = node;
    if (data === undefined || data.isDamaged) return undefined;
    const world = exceptLoss(setNode(before, id, { process: DOWN, data: { ...data, isDamaged: true } }), node);
    const asksOnlyItself = id === '1' && this.#setup.initialCount === 1 && !this.#setup.hasJoin;
    return asksOnlyItself ? except(world, 'a sole initial member needs --join to find the others') : world;
  }

  #demote(before: World, { id }: Node): World | undefined {
    const [cluster] = listWritableClusters(before);
    const listed = cluster && findIn(cluster, id);
    if (cluster === undefined || listed?.part !== 'voter') return undefined;
    const demoted = setMember(before, cluster, id, { ...listed, part: 'learner', origin: 'demoted' });
    const world = setNode(demoted, id, { askedRole: 'learner' });
    return listWritableClusters(world).some((each) => each.id === cluster.id) ? world : undefined;
  }

  #replicate(world: World, node: Node): World | undefined {
    const { id, data, process } = node;
    const cluster = listWritableClusters(world).find((each) => hasDataOf(node, each));
    if (process.type !== 'running' || !data || !cluster || data.configuration.index === cluster.index) return undefined;
    return setNode(world, id, { data: { ...data, configuration: { index: cluster.index, members: cluster.members } } });
  }

  #hearFromOtherCluster(world: World, { id, data, process }: Node): World | undefined {
    const cluster = world.clusters.find((each) => each.id === data?.clusterId);
    if (process.type !== 'running' || !data || !cluster || data.isOutdated) return undefined;
    const identity = { clusterId: data.clusterId, peers: data.isInitial ? this.#peers : [] };
    const isReached = world.nodes.some(
      (other) =>
        other.process.type === 'running' &&
        other.data &&
        findIn(other.data.configuration, id) &&
        hasBootstrappedBoth(identity, other.data.clusterId),
    );
    const isSoleVoter = hasMajority(world, cluster, (each) => each.id === id);
    return isReached && isSoleVoter ? setNode(world, id, { data: { ...data, isOutdated: true } }) : undefined;
  }

  /** Returns undefined if the node waits. */
  #advance(world: World, node: Node): World | undefined {
    const { id, process, data, generation } = node;
    switch (process.type) {
      case 'down': {
        const token = data ? '' : (node.token ?? `t${id}g${generation}`);
        if (token !== '') return setNode(world, id, { token, process: { type: 'offering' } });
        if (data && !data.isDamaged) return this.#run(world, { ...node, token }, 'voter');
        return setNode(world, id, { token, process: { type: 'waiting', state: data ? 'damaged' : 'empty' } });
      }
      case 'offering': {
        const self = { id, peers: this.#peers, chosenId: this.#setup.chosenId, token: node.token ?? '' };
        const decision = decideBootstrap(
          self,
          this.#survey(world).map((answer) => this.#publish(world, answer)),
        );
        if (decision.type === 'wait') return undefined;
        if (decision.type === 'cluster-exists')
          return setNode(world, id, { token: '', process: { type: 'waiting', state: 'empty' } });
        return setNode(world, id, { process: { type: 'bootstrapping', clusterId: decision.roster } });
      }
      case 'bootstrapping':
        return this.#bootstrap(world, node, process.clusterId);
      case 'waiting':
        return this.#rejoin(world, node, process.state);
      case 'leaving':
        return setNode(world, id, { data: undefined, generation: generation + 1, process: DOWN });
      case 'running':
        return process.isReady ? undefined : this.#join(world, node);
    }
  }

  #bootstrap(world: World, { id, generation }: Node, clusterId: string): World {
    const members = this.#peers.map((peer): Member => ({ id: peer.id, part: 'voter', incarnation: null }));
    const configuration = { index: 0, members };
    const data = { clusterId, incarnation: `i${id}g${generation}`, isInitial: true, configuration };
    const enter = (cluster: Cluster): Cluster => ({
      ...cluster,
      initialVolumes: members.map(
        (each, position) => cluster.initialVolumes[position] ?? (each.id === id ? data.incarnation : undefined),
      ),
    });
    if (world.clusters.some((each) => each.id === clusterId)) {
      const clusters = world.clusters.map((each) => (each.id === clusterId ? enter(each) : each));
      return setNode({ ...world, clusters }, id, { data, process: DOWN });
    }
    const clusters = [...world.clusters, enter({ ...configuration, id: clusterId, hasLed: false, initialVolumes: [] })];
    // A demotion does not carry over to a new cluster.
    const nodes = world.nodes.map((each): Node => (each.data ? each : { ...each, askedRole: 'voter' }));
    const next = setNode({ ...world, nodes, clusters }, id, { data, process: DOWN });
    // Other volumes may have been lost since they offered their tokens.
    return world.exceptions.length > 0 ? next : exceptLostMajority(next);
  }

  #run(world: World, node: Node, part: JoinOptions['part']): World {
    const own = toOwnStatus(node);
    const saved = node.savedJoin && { servers: [], part: node.savedJoin };
    const hadEntries = !!node.data?.isInitial || own.lastApplied > 0;
    const savedJoin = findPendingJoin({ servers: [], part }, saved, {
      ...own,
      hadEntries,
      addedAt: node.data?.addedAt,
    })?.part;
    const hasJoinedAsLearner = savedJoin === undefined ? node.hasJoinedAsLearner : savedJoin === 'learner' || undefined;
    return setNode(world, node.id, {
      ...node,
      savedJoin,
      hasJoinedAsLearner,
      process: { type: 'running', isReady: false },
    });
  }

  #rejoin(world: World, node: Node, state: Volume['state']): World | undefined {
    const { id, generation } = node;
    const found = this.#findLeader(world, node, state);
    const decision = found && decideRejoin(toVolume(node, state), found.status);
    if (found === undefined || decision?.type === 'wait') return undefined;
    const { cluster, status } = found;
    if (decision?.type === 'start') {
      const configuration = { index: 0, members: [] };
      const empty = { clusterId: cluster.id, incarnation: `i${id}g${generation}`, isInitial: false, configuration };
      return node.data?.isDamaged ? undefined : this.#run(world, { ...node, data: node.data ?? empty }, 'voter');
    }
    if (!hasLeader(world, cluster, id)) return undefined;
    const listed = status.members.find((each) => each.id === id);
    if (!listed && state !== 'empty' && isRemovalFinal(!!node.savedJoin, node.data?.addedAt)) return undefined;
    const savedJoin = chooseRejoinSuffrage(listed, node.savedJoin, 'voter');
    const data = node.data && { ...node.data, addedAt: undefined };
    return setNode(listed ? setMember(world, cluster, id) : world, id, {
      savedJoin,
      data,
      process: { type: 'leaving' },
    });
  }

  #join(world: World, node: Node): World | undefined {
    const { id, data, savedJoin } = node;
    const found = this.#findLeader(world, node, 'running');
    if (found === undefined || data === undefined) return undefined;
    const { incarnation, addedAt } = data;
    const wanted = savedJoin === 'none' ? undefined : savedJoin;
    const state = {
      own: toOwnStatus(node),
      incarnation,
      wanted,
      addedAt,
      resumesUnsavedJoin: !node.hasJoinedAsLearner,
    };
    const step = decideJoinStep(state, found.status);
    switch (step.type) {
      case 'wait':
        return undefined;
      case 'done':
        return setNode(world, id, {
          savedJoin: undefined,
          data: { ...data, addedAt: undefined },
          process: { type: 'running', isReady: true },
        });
      case 'request': {
        const isNew = step.suffrage === 'learner' && node.askedRole === 'voter';
        const changed: Member = { id, part: step.suffrage, incarnation, ...(isNew && { origin: 'added' }) };
        const next = setMember(world, found.cluster, id, changed);
        return step.suffrage === 'voter'
          ? next
          : setNode(next, id, { data: { ...data, addedAt: found.cluster.index + 1 } });
      }
      default:
        if (step.type === 'removed' && isRemovalFinal(!!savedJoin, addedAt)) return undefined;
        return setNode(world, id, {
          process: { type: 'waiting', state: step.type === 'removed' ? 'removed' : 'outdated' },
        });
    }
  }

  #survey({ nodes }: World, members: readonly Member[] = []): readonly Answer[] {
    const addresses = [...this.#peers, ...members];
    return nodes
      .filter(({ id }) => this.#setup.hasJoin || addresses.some((each) => each.id === id))
      .map(({ id, process, data, token = '' }): Answer => {
        const url = urlOf(id);
        if (process.type === 'running' && data)
          return { type: 'data', url, id, clusterId: data.clusterId, roster: data.clusterId };
        if (process.type !== 'offering' && process.type !== 'bootstrapping')
          return { type: 'unknown', url, problem: '' };
        return {
          type: 'empty',
          url,
          id,
          offer: formatOffer({ peers: this.#peers, chosenId: this.#setup.chosenId, token }),
        };
      });
  }

  /** With a chosen cluster id, only initial members have the roster. */
  #publish({ nodes }: World, answer: Answer): Answer {
    const { chosenId } = this.#setup;
    if (answer.type !== 'data' || chosenId === undefined) return answer;
    const isInitial = nodes.find(({ id }) => id === answer.id)?.data?.isInitial;
    return { ...answer, clusterId: chosenId, roster: isInitial ? answer.roster : chosenId };
  }

  #findLeader(world: World, node: Node, state: Volume['state']) {
    const writable = listWritableClusters(world);
    const answers = this.#survey(world, state === 'running' ? node.data?.configuration.members : []);
    const seen = groupByCluster(answers).map((each) => {
      const cluster = writable.find(({ id }) => id === each.clusterId);
      return { ...each, leader: cluster && toStatus('leader', cluster.id, cluster) };
    });
    const found = chooseLeader(toVolume(node, state), seen, { peers: this.#peers });
    if (found.type === 'wait') return undefined;
    const cluster = writable.find(({ id }) => id === found.status.clusterId);
    return cluster && { cluster, status: found.status };
  }
}

function toVolume({ id, data }: Node, state: Volume['state']): Volume {
  return { id, dataDir: 'data', state, clusterId: data?.clusterId, incarnation: data?.incarnation };
}

function toOwnStatus(node: Node) {
  const { clusterId = '', configuration = { index: 0, members: [] }, isOutdated = false } = node.data ?? {};
  return { ...toStatus(node.id, clusterId, configuration), isOutdated, isMember: isListed(node, configuration) };
}

function except(world: World, exception: Exception): World {
  return { ...world, exceptions: [...new Set([...world.exceptions, exception])].sort() };
}

function exceptLoss(world: World, { id, data }: Node): World {
  const cluster = world.clusters.find((each) => each.id === data?.clusterId);
  const isBootstrapping = id === '1' && cluster?.hasLed === false && cluster.members.length > 1;
  return isBootstrapping
    ? except(world, 'the first member loses its volume during the bootstrap')
    : exceptLostMajority(world);
}

/** Counts a volume whose token is in the cluster id as intact, because it can still take part. */
function exceptLostMajority(world: World): World {
  const isLost = (cluster: Cluster) =>
    (cluster.hasLed || world.nodes.some(({ data }) => data?.clusterId === cluster.id)) &&
    !hasMajority(
      world,
      cluster,
      (node) => hasDataOf(node, cluster) || (!node.data && !!node.token && cluster.id.includes(node.token)),
    );
  return world.clusters.some(isLost) ? except(world, 'a majority of nodes lose their volumes') : world;
}
