// The catalogue of faults that the simulator can inject. Each description is printed after the name of the affected
// node. `forMs` is a fault's duration, and `random` is an integer from which it derives its other choices.

import type { SimMembers } from '../clients/operator.ts';
import { getNodeStatus, type SimNode } from '../node.ts';
import { DATA_FAULTS, DATA_SEQUENCE_FAULTS, mayLoseData } from './data-faults.ts';
import type { FaultDefinition, FaultInjector } from './fault-injector.ts';
import { NEXT_RELEASE, OLD_RELEASE } from './releases.ts';

/** The faults that any run can have: crashes, network and disk problems, membership changes and data loss. */
export const BASIC_FAULTS = {
  'power-loss': {
    description: 'loses power',
    inject: (injector, node, { forMs }) => {
      injector.cluster.powerLoss(node);
      injector.restartAfter(forMs, node);
    },
  },
  kill: {
    description: 'is killed',
    inject: (injector, node, { forMs }) => {
      injector.cluster.kill(node);
      injector.restartAfter(forMs, node);
    },
  },
  blackout: {
    description: 'and all others lose power',
    inject: (injector, _, { forMs, random }) => {
      for (const node of injector.operator.activeNodes) {
        injector.cluster.powerLoss(node);
        injector.restartAfter(injector.isInGroup(node, random) ? forMs : 0, node);
      }
    },
  },
  stop: {
    description: 'is stopped cleanly',
    isPossible: (_, node) => isRunning(node),
    inject: (injector, node, { forMs }) => {
      void node.server?.stop();
      injector.nodesAwaitingCrash.add(node);
      injector.after(forMs, () => injector.restart(node, 'kill'));
    },
  },
  repeat: {
    description: 'gets its messages a second time, later',
    inject: ({ duplicateDelaysMs, after }, node, { forMs, random }) => {
      duplicateDelaysMs.set(node, 1 + ((random >>> 1) % (random % 2 === 0 ? 100 : 2_000)));
      after(forMs, () => duplicateDelaysMs.delete(node));
    },
  },
  'other-members': {
    description: 'and others shall be the members',
    isPossible: ({ operator }) => operator.isIdle,
    inject: (injector, node, { random }) => {
      const { members, targetMemberships } = injector.operator;
      const voters = injector.cluster.nodes.filter(
        (each) => each === node || injector.isInGroup(each, random),
      );
      const learners = injector.cluster.nodes.filter(
        (each) => !voters.includes(each) && injector.isInGroup(each, (random >> 8) & (random >> 16)),
      );
      if (formatMemberIds({ voters, learners }) !== formatMemberIds(members))
        targetMemberships.push({ voters, learners });
    },
  },
  'crash-in-write': {
    description: 'will crash during a write',
    isPossible: (_, node) => isRunning(node),
    inject: (injector, node, { forMs, random }) => {
      node.disk.scheduleInterruption({
        nth: 1 + ((random >>> 1) % 12),
        by: random % 2 === 0 ? 'powerLoss' : 'processDeath',
      });
      injector.nodesAwaitingCrash.add(node);
      injector.after(forMs, () => injector.restart(node, 'kill'));
    },
  },
  pause: {
    description: 'is paused',
    inject: ({ cluster, after }, node, { forMs }) => {
      const { generation } = node;
      cluster.pause(node);
      after(forMs, () => {
        if (node.generation === generation) cluster.resume(node);
      });
    },
  },
  isolate: {
    description: 'is cut off',
    inject: (injector, node, { forMs }) =>
      injector.blockLinksFor(forMs, (from, to) => from === node || to === node),
  },
  'one-way': {
    description: 'can only send, or only receive',
    inject: (injector, node, { forMs, random }) =>
      injector.blockLinksFor(forMs, (from, to) => (random % 2 === 0 ? from : to) === node),
  },
  halves: {
    description: 'is cut off together with others',
    inject: (injector, _, { forMs, random }) =>
      injector.blockLinksFor(
        forMs,
        (from, to) => injector.isInGroup(from, random) !== injector.isInGroup(to, random),
      ),
  },
  bridge: {
    description: 'is the only one that reaches both halves',
    inject: (injector, node, { forMs, random }) =>
      injector.blockLinksFor(
        forMs,
        (from, to) =>
          from !== node && to !== node && injector.isInGroup(from, random) !== injector.isInGroup(to, random),
      ),
  },
  'bad-network': {
    description: 'and all others have a slow network that loses packets',
    inject: ({ cluster, after, healthyNetwork }, _, { forMs, random }) => {
      cluster.network = {
        delayMsMin: 0,
        delayMsMax: 2 + (random % 150),
        lossProbability: (random % 30) / 100,
      };
      after(forMs, () => {
        cluster.network = healthyNetwork;
      });
    },
  },
  'slow-disk': {
    description: 'has a slow disk',
    inject: ({ after }, node, { forMs, random }) => {
      node.diskMsMax = 20 + (random % 400);
      after(forMs, () => {
        node.diskMsMax = undefined;
      });
    },
  },
  'hung-disk': {
    description: 'has a disk that no longer answers',
    inject: (injector, node, { forMs }) => {
      node.isDiskHung = true;
      injector.after(forMs, () => injector.restart(node));
    },
  },
  'disk-error': {
    description: 'will have a disk error',
    inject: (injector, node, { forMs, random }) => {
      node.disk.scheduleFault({
        kind: random % 2 === 0 ? 'pwrite' : 'fdatasync',
        nth: 1 + (random % 5),
        error: 'EIO',
      });
      injector.nodesAwaitingCrash.add(node);
      injector.after(forMs, () => injector.restart(node));
    },
  },
  'full-disk': {
    description: 'has a full disk',
    inject: (injector, node, { forMs, random }) => {
      node.disk.limitSpace(node.disk.getUsedBytes() + (random % 4_096));
      injector.after(forMs, () => {
        node.disk.limitSpace(Number.POSITIVE_INFINITY);
        if (node.failure !== undefined) injector.restart(node);
      });
    },
  },
  'clock-jump': {
    description: 'has a wall clock that jumps',
    inject: (_, node, { random }) => {
      node.wallOffsetMs += (random % 7_200_000) - 3_600_000;
    },
  },
  transfer: {
    description: 'shall lead',
    isPossible: ({ cluster }) => cluster.findLeader() !== undefined,
    inject: tryTransferLeadership,
  },
  leave: {
    description: 'leaves the cluster, and returns',
    isPossible: mayLoseData,
    inject: (injector, node) => injector.operator.replace(node),
  },
  ...DATA_FAULTS,
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** The faults of runs that simulate an upgrade. */
export const UPGRADE_FAULTS = {
  'other-release': {
    description: 'restarts with the other release',
    inject: (injector, node, { forMs }) =>
      injector.restartWithRelease(node, node.release === OLD_RELEASE ? NEXT_RELEASE : OLD_RELEASE, forMs),
  },
  'rolling-upgrade': {
    description: 'is the first to be upgraded; the others follow, and shall finish the upgrade',
    inject: (injector, node, { forMs, random }) => {
      const nodes = injector.operator.activeNodes;
      const firstPosition = nodes.indexOf(node);
      for (const [i, each] of [...nodes.slice(firstPosition), ...nodes.slice(0, firstPosition)].entries())
        injector.after(i * forMs, () => {
          if (each.release !== NEXT_RELEASE) injector.restartWithRelease(each, NEXT_RELEASE, random % 500);
        });
      injector.after(nodes.length * forMs + 1_000, () => tryFinishUpgrade(injector));
    },
  },
  'late-downgrade': {
    description: 'returns to the old release, while all others shall finish the upgrade',
    inject: (injector, node, { forMs }) => {
      injector.restartWithRelease(node, OLD_RELEASE, forMs);
      tryFinishUpgrade(injector);
    },
  },
  'finish-upgrade': {
    description: 'and all others shall finish the upgrade',
    isPossible: ({ cluster }) => cluster.findLeader() !== undefined,
    inject: tryFinishUpgrade,
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/**
 * Rare faults, and sequences that single faults almost never produce by chance. If a run includes one of these kinds,
 * it injects that kind repeatedly. They are drawn last, so adding a kind here leaves most seeds unchanged.
 */
export const SEQUENCE_FAULTS = {
  flood: {
    description: 'is cut off, and gets many commands that it cannot commit',
    moment: 'heartbeat',
    inject: (injector, node, { forMs, random }) => {
      const { cluster, client } = injector;
      const count = 20 + (random % 200);
      injector.blockLinksFor(2_500 + forMs, (from, to) => from === node || to === node);
      client.flood(node, count);
      // Send fewer commands to the next leader, so that its snapshots end within the isolated node's uncommitted
      // entries.
      for (let step = 0; step < 6; step++)
        injector.after(1_200 + 200 * step, () =>
          client.flood(cluster.findLeader() ?? node, Math.ceil(count / 10)),
        );
    },
  },
  'hand-overs': {
    description: 'is cut off, while each node in turn shall lead',
    inject: (injector, node, { random }) => {
      const nodes = injector.operator.activeNodes;
      const stepMs = 100 + (random % 500);
      const transferTargets = [...nodes, ...nodes];
      injector.blockLinksFor(transferTargets.length * stepMs, (from, to) => from === node || to === node);
      for (const [i, each] of transferTargets.entries())
        injector.after(i * stepMs, () => tryTransferLeadership(injector, each));
    },
  },
  'late-renewal': {
    description: 'has a client that renews a lease just as it runs out',
    isPossible: ({ client }) => client.usesKvStore,
    inject: ({ client }, node) => client.renewLeaseLate(node),
  },
  ...DATA_SEQUENCE_FAULTS,
  firewall: {
    description: 'refuses new connections',
    inject: (injector, node, { forMs }) => injector.refuseConnectionsFor(forMs, [node]),
  },
  'other-rules': {
    description: 'restarts with the other rules for lost data',
    // Switches `hasOldRules`: whether the node handles data loss as release 0.2.0 does. Not for a node that has lost
    // data, because only the current rules stop it from voting.
    isPossible: (_, node) => !node.hasLostData,
    inject: (injector, node, { forMs }) => {
      node.hasOldRules = !node.hasOldRules;
      injector.restartWithRelease(node, node.release, forMs);
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

export type FaultKind =
  | keyof typeof BASIC_FAULTS
  | keyof typeof UPGRADE_FAULTS
  | keyof typeof SEQUENCE_FAULTS;

export const ALL_FAULTS: Readonly<Record<FaultKind, FaultDefinition>> = {
  ...BASIC_FAULTS,
  ...UPGRADE_FAULTS,
  ...SEQUENCE_FAULTS,
};

/** Asks the leader to transfer leadership to `node`. Ignores a rejection, because the node may be down. */
function tryTransferLeadership({ cluster }: FaultInjector, node: SimNode): void {
  const leader = cluster.findLeader();
  leader?.server?.transferLeadership(leader === node ? null : node.id).catch(() => {});
}

/**
 * Asks the leader to finish the upgrade. Ignores a rejection, because a node may be down or may run the old release.
 */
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
