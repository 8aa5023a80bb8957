// The catalogue of faults that the simulator can inject. Each description is printed after the name of the affected
// node. `random` is an integer from which a fault derives its choices.

import { requirePresent } from '../../../lib/assert.ts';
import type { SimMembers } from '../clients/operator.ts';
import { getNodeStatus, type SimNode } from '../node.ts';
import { DATA_FAULTS, DATA_SCENARIO_FAULTS, mayLoseData } from './data-faults.ts';
import type { FaultDefinition, FaultInjector } from './fault-injector.ts';
import { NEXT_RELEASE, OLD_RELEASE } from './releases.ts';
import { SICKNESSES } from './sicknesses.ts';
import { SLOW_FAULTS } from './slow-faults.ts';

/** How long the `successor` fault blocks links: enough for the membership change and for the leader to step down. */
const SUCCESSION_MS = 4_000;

/** About as long as a leader stays without a quorum. */
const UNNOTICED_ELECTION_MS = 600;

/** The faults that any run can have: crashes, network and disk problems, membership changes and data loss. */
export const BASIC_FAULTS = {
  'power-loss': {
    description: 'loses power',
    inject: (injector, node, { durationMs }) => {
      injector.cluster.powerLoss(node);
      injector.restartAfter(durationMs, node);
    },
  },
  kill: {
    description: 'is killed',
    inject: (injector, node, { durationMs }) => {
      injector.cluster.kill(node);
      injector.restartAfter(durationMs, node);
    },
  },
  blackout: {
    description: 'and all others lose power',
    inject: (injector, _, { durationMs, random }) => {
      for (const node of injector.operator.activeNodes) {
        injector.cluster.powerLoss(node);
        injector.restartAfter(injector.isInRandomGroup(node, random) ? durationMs : 0, node);
      }
    },
  },
  stop: {
    description: 'is stopped cleanly',
    isPossible: (_, node) => isRunning(node),
    inject: (injector, node, { durationMs }) => {
      void node.server?.stop();
      injector.nodesAwaitingCrash.add(node);
      injector.after(durationMs, () => injector.restart(node, 'kill'));
    },
  },
  repeat: {
    description: 'gets delayed duplicates of its messages',
    inject: ({ duplicateDelaysMs, after }, node, { durationMs, random }) => {
      duplicateDelaysMs.set(node, 1 + ((random >>> 1) % (random % 2 === 0 ? 100 : 2_000)));
      after(durationMs, () => duplicateDelaysMs.delete(node));
    },
  },
  // Schedules a membership change to a random set of voters and learners.
  'other-members': {
    description: 'is a voter in a requested membership change',
    isPossible: ({ operator }) => operator.isIdle,
    inject: (injector, node, { random }) => {
      const { members, targetMemberships } = injector.operator;
      const voters = injector.cluster.nodes.filter((each) => each === node || injector.isInRandomGroup(each, random));
      const learners = injector.cluster.nodes.filter(
        (each) => !voters.includes(each) && injector.isInRandomGroup(each, (random >> 8) & (random >> 16)),
      );
      if (formatMemberIds({ voters, learners }) !== formatMemberIds(members))
        targetMemberships.push({ voters, learners });
    },
  },
  'crash-in-write': {
    description: 'will crash during a write',
    isPossible: (_, node) => isRunning(node),
    inject: (injector, node, { durationMs, random }) => {
      node.disk.scheduleInterruption({
        nth: 1 + ((random >>> 1) % 12),
        by: random % 2 === 0 ? 'powerLoss' : 'processDeath',
      });
      injector.nodesAwaitingCrash.add(node);
      injector.after(durationMs, () => injector.restart(node, 'kill'));
    },
  },
  pause: {
    description: 'is paused',
    inject: ({ cluster, after }, node, { durationMs }) => {
      const { generation } = node;
      cluster.pause(node);
      after(durationMs, () => {
        if (node.generation === generation) cluster.resume(node);
      });
    },
  },
  isolate: {
    description: 'is cut off',
    inject: (injector, node, { durationMs }) => injector.isolateFor(durationMs, node),
  },
  'one-way': {
    description: 'can only send, or only receive',
    inject: (injector, node, { durationMs, random }) =>
      injector.blockLinksFor(durationMs, (from, to) => (random % 2 === 0 ? from : to) === node),
  },
  halves: {
    description: 'is cut off together with others',
    inject: (injector, _, { durationMs, random }) =>
      injector.blockLinksFor(durationMs, (from, to) => injector.areInDifferentGroups(from, to, random)),
  },
  bridge: {
    description: 'is the only node that reaches both sides of a partition',
    inject: (injector, node, { durationMs, random }) =>
      injector.blockLinksFor(
        durationMs,
        (from, to) => from !== node && to !== node && injector.areInDifferentGroups(from, to, random),
      ),
  },
  'bad-network': {
    description: 'and all others have a slow network that loses packets',
    inject: ({ cluster, after, healthyNetwork }, _, { durationMs, random }) => {
      cluster.network = { delayMsMin: 0, delayMsMax: 2 + (random % 150), lossProbability: (random % 30) / 100 };
      after(durationMs, () => {
        cluster.network = healthyNetwork;
      });
    },
  },
  'slow-disk': {
    description: 'has a slow disk',
    inject: ({ after }, node, { durationMs, random }) => {
      node.diskMsMax = 20 + (random % 400);
      after(durationMs, () => {
        node.diskMsMax = undefined;
      });
    },
  },
  'hung-disk': {
    description: 'has a hung disk',
    inject: (injector, node, { durationMs }) => {
      node.isDiskHung = true;
      injector.after(durationMs, () => injector.restart(node));
    },
  },
  'disk-error': {
    description: 'will have a disk error',
    inject: (injector, node, { durationMs, random }) => {
      node.disk.scheduleFault({ kind: random % 2 === 0 ? 'pwrite' : 'fdatasync', nth: 1 + (random % 5), error: 'EIO' });
      injector.nodesAwaitingCrash.add(node);
      injector.after(durationMs, () => injector.restart(node));
    },
  },
  'full-disk': {
    description: 'has a full disk',
    inject: (injector, node, { durationMs, random }) => {
      node.disk.limitSpace(node.disk.getUsedBytes() + (random % 4_096));
      injector.after(durationMs, () => {
        node.disk.limitSpace(Number.POSITIVE_INFINITY);
        if (node.failure !== undefined) injector.restart(node);
      });
    },
  },
  'clock-jump': {
    description: 'has a wall clock that jumps',
    inject: (_, node, { random }) => {
      // By up to an hour, or up to three days.
      node.wallOffsetMs += ((random % 7_200_000) - 3_600_000) * (random % 2 === 0 ? 1 : 72);
      node.hasClockJumped = true;
    },
  },
  transfer: {
    description: 'is asked to take over or hand over leadership',
    isPossible: ({ cluster }) => cluster.findLeader() !== undefined,
    inject: tryTransferLeadership,
  },
  leave: {
    description: 'leaves the cluster and rejoins',
    isPossible: mayLoseData,
    inject: (injector, node) => injector.operator.scheduleReplacement(node),
  },
  ...DATA_FAULTS,
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** The faults of runs that simulate an upgrade. To finish an upgrade is to raise the cluster's feature level. */
export const UPGRADE_FAULTS = {
  'other-release': {
    description: 'restarts with the other release',
    inject: (injector, node, { durationMs }) =>
      injector.restartWithRelease(node, node.release === OLD_RELEASE ? NEXT_RELEASE : OLD_RELEASE, durationMs),
  },
  'rolling-upgrade': {
    description: 'is the first to be upgraded; the others follow, then try to finish the upgrade',
    inject: (injector, node, { durationMs, random }) => {
      const nodes = injector.operator.activeNodes;
      const firstPosition = nodes.indexOf(node);
      for (const [i, each] of [...nodes.slice(firstPosition), ...nodes.slice(0, firstPosition)].entries())
        injector.after(i * durationMs, () => {
          if (each.release !== NEXT_RELEASE) injector.restartWithRelease(each, NEXT_RELEASE, random % 500);
        });
      injector.after(nodes.length * durationMs + 1_000, () => tryFinishUpgrade(injector));
    },
  },
  'late-downgrade': {
    description: 'is downgraded while the others try to finish the upgrade',
    inject: (injector, node, { durationMs }) => {
      injector.restartWithRelease(node, OLD_RELEASE, durationMs);
      tryFinishUpgrade(injector);
    },
  },
  'finish-upgrade': {
    description: 'and all others try to finish the upgrade',
    isPossible: ({ cluster }) => cluster.findLeader() !== undefined,
    inject: tryFinishUpgrade,
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/**
 * Rare faults, and sequences that single faults almost never produce by chance. If a run includes one of these kinds,
 * it injects that kind repeatedly. A plan draws them after the groups above, so a new kind affects few seeds.
 */
export const SCENARIO_FAULTS = {
  flood: {
    description: 'is cut off, and gets many commands that it cannot commit',
    // The fault waits for the next node that sends a heartbeat, so it hits a leader.
    moment: 'heartbeat',
    inject: (injector, node, { durationMs, random }) => {
      const { cluster, edgeCaseClient } = injector;
      const count = 20 + (random % 200);
      injector.isolateFor(2_500 + durationMs, node);
      edgeCaseClient.flood(node, count);
      // The next leader gets fewer commands, so its snapshot index falls among the old leader's uncommitted entries.
      for (let step = 0; step < 6; step++)
        injector.after(1_200 + 200 * step, () =>
          edgeCaseClient.flood(cluster.findLeader() ?? node, Math.ceil(count / 10)),
        );
    },
  },
  'hand-overs': {
    description: 'is cut off, while leadership is transferred to each node in turn',
    inject: (injector, node, { random }) => {
      const nodes = injector.operator.activeNodes;
      const stepMs = 100 + (random % 500);
      const transferTargets = [...nodes, ...nodes];
      injector.isolateFor(transferTargets.length * stepMs, node);
      for (const [i, each] of transferTargets.entries())
        injector.after(i * stepMs, () => tryTransferLeadership(injector, each));
    },
  },
  'late-renewal': {
    description: 'has a client that renews a lease just as it expires',
    isPossible: ({ edgeCaseClient }) => edgeCaseClient.usesKvStore,
    inject: ({ edgeCaseClient }, node) => edgeCaseClient.renewLeaseLate(node),
  },
  ...DATA_SCENARIO_FAULTS,
  firewall: {
    description: 'refuses new connections',
    inject: (injector, node, { durationMs }) => injector.refuseConnectionsFor(durationMs, [node]),
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/**
 * Fault sequences that each have their own random number generator, so adding a kind here changes only the runs that
 * include that kind.
 */
export const INDEPENDENT_FAULTS = {
  'false-exit': {
    description: 'and some others are told that the leader has exited, although it runs',
    probability: 0.25,
    isPossible: ({ cluster }) => cluster.findLeader() !== undefined,
    inject: (injector, node, { random }) => {
      const leader = requirePresent(injector.cluster.findLeader(), 'a leader');
      for (const other of injector.exitReporters.keys())
        if (other === node || random % 2 === 0 || injector.isInRandomGroup(other, random >>> 1))
          injector.cluster.createNodeClock(other).after((random >>> Number(other.id)) % 4, () => {
            if (isRunning(other)) injector.exitReporters.get(other)?.(leader.id);
          });
    },
  },
  ...SLOW_FAULTS,
  ...SICKNESSES,
  'cut-batch': {
    description: 'forwards two bursts of commands, and misses the answer to the second',
    inject: (injector, node, { durationMs }) => {
      injector.edgeCaseClient.flood(node, 3);
      injector.after(200, () => {
        injector.edgeCaseClient.flood(node, 3);
        injector.blockLinksFor(durationMs / 4, (_, to) => to === node);
      });
    },
  },
  // The follower can still ask the other followers for their term, which must not confirm its reads.
  'unnoticed-election': {
    description: 'serves reads, while it and the leader miss an election',
    // Few runs have enough voters to need a second follower.
    probability: 0.5,
    isPossible: ({ cluster, operator: { members } }, node) =>
      members.voters.length > 3 && getNodeStatus(node)?.role === 'follower' && cluster.findLeader() !== undefined,
    inject: (injector, node) => {
      const leader = injector.cluster.findLeader();
      const term = getNodeStatus(node)?.term ?? 0;
      injector.blockLinksFor(UNNOTICED_ELECTION_MS, (from, to) => {
        const sender = to === leader || to === node ? getNodeStatus(from) : undefined;
        return sender !== undefined && sender.term > term && (to === leader || sender.role !== 'follower');
      });
      // A transfer starts the election before the leader can miss its quorum.
      const successor = injector.operator.members.voters.find(
        (each) => each !== node && getNodeStatus(each)?.role === 'follower',
      );
      if (successor !== undefined) tryTransferLeadership(injector, successor);
      for (let atMs = 0; atMs < UNNOTICED_ELECTION_MS; atMs += 30)
        injector.after(atMs, () => injector.edgeCaseClient.requestReadIndex(node));
    },
  },
  // The old voters get the configuration that removes them, but cannot commit it without the sole remaining member.
  // That member needs their votes but has a shorter log, so only a removed node can lead (dissertation 4.2.2).
  successor: {
    description: 'is to become the only member, and is cut off just before the change completes',
    isPossible: ({ cluster, operator }, node) =>
      operator.isIdle && cluster.findLeader() !== node && operator.members.voters.some((each) => each !== node),
    inject: (injector, node) => {
      const { members, targetMemberships } = injector.operator;
      const isRemoved = (each: SimNode) =>
        members.voters.includes(each) && getNodeStatus(each)?.members.every(({ id }) => id !== each.id) === true;
      targetMemberships.push({ voters: [node], learners: [] }, members);
      injector.blockLinksFor(SUCCESSION_MS, (from, to) => to === node && isRemoved(from));
    },
  },
  'proxy-restart': {
    description: 'and all others lose their connections, and refuse new ones for a moment',
    inject: (injector, _, { random }) => {
      injector.refuseConnectionsFor(1 + (random % 60), injector.cluster.nodes);
      injector.cluster.closeConnections();
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

const FAULTS = { ...BASIC_FAULTS, ...UPGRADE_FAULTS, ...SCENARIO_FAULTS, ...INDEPENDENT_FAULTS };

export type FaultKind = keyof typeof FAULTS;

export const ALL_FAULTS: Readonly<Record<FaultKind, FaultDefinition>> = FAULTS;

/** Transfers leadership to `node`, or away from it if it leads. Ignores a rejection: the node may be down. */
function tryTransferLeadership({ cluster }: FaultInjector, node: SimNode): void {
  const leader = cluster.findLeader();
  leader?.server?.transferLeadership(leader === node ? null : node.id).catch(() => {});
}

/** Ignores a rejection, because a node may be down or may run the old release. */
function tryFinishUpgrade({ cluster }: FaultInjector): void {
  cluster
    .findLeader()
    ?.server?.finishUpgrade()
    .catch(() => {});
}

function isRunning(node: SimNode): boolean {
  return getNodeStatus(node) !== undefined;
}

function formatMemberIds({ voters, learners }: SimMembers): string {
  return [voters, learners].map((nodes) => nodes.map(({ id }) => id)).join(' ');
}
