import type { Members } from '../clients/operator.ts';
import { type SimNode, statusOf } from '../node.ts';
import { DATA_KINDS, DATA_SEQUENCE_KINDS, isUnharmed } from './data-faults.ts';
import type { FaultDefinition, FaultInjector } from './faults.ts';
import { NEXT_RELEASE, OLD_RELEASE } from './releases.ts';

/** Everything that can go wrong. */
export const KINDS = {
  'power-loss': {
    words: 'loses power',
    begin: (maker, node, { forMs }) => {
      maker.cluster.powerLoss(node);
      maker.restartAfter(forMs, node);
    },
  },
  kill: {
    words: 'is killed',
    begin: (maker, node, { forMs }) => {
      maker.cluster.kill(node);
      maker.restartAfter(forMs, node);
    },
  },
  blackout: {
    words: 'and all others lose power',
    begin: (maker, _, { forMs, dice }) => {
      for (const node of maker.operator.inUse) {
        maker.cluster.powerLoss(node);
        maker.restartAfter(maker.isInGroup(node, dice) ? forMs : 0, node);
      }
    },
  },
  stop: {
    words: 'is stopped cleanly',
    isPossible: (_, node) => isRunning(node),
    begin: (maker, node, { forMs }) => {
      void node.server?.stop();
      maker.doomed.add(node);
      maker.after(forMs, () => maker.restart(node, 'kill'));
    },
  },
  repeat: {
    words: 'gets its messages a second time, later',
    begin: ({ repeatMs, after }, node, { forMs, dice }) => {
      repeatMs.set(node, 1 + ((dice >>> 1) % (dice % 2 === 0 ? 100 : 2_000)));
      after(forMs, () => repeatMs.delete(node));
    },
  },
  'other-members': {
    words: 'and others shall be the members',
    isPossible: ({ operator }) => operator.isIdle,
    begin: (maker, node, { dice }) => {
      const { members, goals } = maker.operator;
      const voters = maker.cluster.nodes.filter((each) => each === node || maker.isInGroup(each, dice));
      const learners = maker.cluster.nodes.filter(
        (each) => !voters.includes(each) && maker.isInGroup(each, (dice >> 8) & (dice >> 16)),
      );
      if (idsOf({ voters, learners }) !== idsOf(members)) goals.push({ voters, learners });
    },
  },
  'crash-in-write': {
    words: 'will crash during a write',
    isPossible: (_, node) => isRunning(node),
    begin: (maker, node, { forMs, dice }) => {
      node.disk.interrupt({
        nth: 1 + ((dice >>> 1) % 12),
        by: dice % 2 === 0 ? 'powerLoss' : 'processDeath',
      });
      maker.doomed.add(node);
      maker.after(forMs, () => maker.restart(node, 'kill'));
    },
  },
  pause: {
    words: 'is paused',
    begin: ({ cluster, after }, node, { forMs }) => {
      const { life } = node;
      cluster.pause(node);
      after(forMs, () => {
        if (node.life === life) cluster.resume(node);
      });
    },
  },
  isolate: {
    words: 'is cut off',
    begin: (maker, node, { forMs }) => maker.cutFor(forMs, (from, to) => from === node || to === node),
  },
  'one-way': {
    words: 'can only send, or only receive',
    begin: (maker, node, { forMs, dice }) =>
      maker.cutFor(forMs, (from, to) => (dice % 2 === 0 ? from : to) === node),
  },
  halves: {
    words: 'is cut off together with others',
    begin: (maker, _, { forMs, dice }) =>
      maker.cutFor(forMs, (from, to) => maker.isInGroup(from, dice) !== maker.isInGroup(to, dice)),
  },
  bridge: {
    words: 'is the only one that reaches both halves',
    begin: (maker, node, { forMs, dice }) =>
      maker.cutFor(
        forMs,
        (from, to) =>
          from !== node && to !== node && maker.isInGroup(from, dice) !== maker.isInGroup(to, dice),
      ),
  },
  'bad-network': {
    words: 'and all others have a slow network that loses packets',
    begin: ({ cluster, after, calmNetwork }, _, { forMs, dice }) => {
      cluster.network = { delayMsMin: 0, delayMsMax: 2 + (dice % 150), lossProbability: (dice % 30) / 100 };
      after(forMs, () => {
        cluster.network = calmNetwork;
      });
    },
  },
  'slow-disk': {
    words: 'has a slow disk',
    begin: ({ after }, node, { forMs, dice }) => {
      node.diskMsMax = 20 + (dice % 400);
      after(forMs, () => {
        node.diskMsMax = undefined;
      });
    },
  },
  'hung-disk': {
    words: 'has a disk that no longer answers',
    begin: (maker, node, { forMs }) => {
      node.isDiskHung = true;
      maker.after(forMs, () => maker.restart(node));
    },
  },
  'disk-error': {
    words: 'will have a disk error',
    begin: (maker, node, { forMs, dice }) => {
      node.disk.fail({ kind: dice % 2 === 0 ? 'pwrite' : 'fdatasync', nth: 1 + (dice % 5), error: 'EIO' });
      maker.doomed.add(node);
      maker.after(forMs, () => maker.restart(node));
    },
  },
  'full-disk': {
    words: 'has a full disk',
    begin: (maker, node, { forMs, dice }) => {
      node.disk.limitSpace(node.disk.usedBytes() + (dice % 4_096));
      maker.after(forMs, () => {
        node.disk.limitSpace(Number.POSITIVE_INFINITY);
        if (node.failure !== undefined) maker.restart(node);
      });
    },
  },
  'clock-jump': {
    words: 'has a wall clock that jumps',
    begin: (_, node, { dice }) => {
      node.wallOffsetMs += (dice % 7_200_000) - 3_600_000;
    },
  },
  transfer: {
    words: 'shall lead',
    isPossible: ({ cluster }) => cluster.leader() !== undefined,
    begin: transferTo,
  },
  leave: {
    words: 'leaves the cluster, and returns',
    isPossible: isUnharmed,
    begin: (maker, node) => maker.operator.replace(node),
  },
  ...DATA_KINDS,
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** What happens while a cluster is upgraded. */
export const UPGRADE_KINDS = {
  'other-release': {
    words: 'restarts with the other release',
    begin: (maker, node, { forMs }) =>
      maker.replaceProgram(node, node.program === OLD_RELEASE ? NEXT_RELEASE : OLD_RELEASE, forMs),
  },
  'rolling-upgrade': {
    words: 'is the first to be upgraded; the others follow, and shall finish the upgrade',
    begin: (maker, node, { forMs, dice }) => {
      const nodes = maker.operator.inUse;
      const first = nodes.indexOf(node);
      for (const [i, each] of [...nodes.slice(first), ...nodes.slice(0, first)].entries())
        maker.after(i * forMs, () => {
          if (each.program !== NEXT_RELEASE) maker.replaceProgram(each, NEXT_RELEASE, dice % 500);
        });
      maker.after(nodes.length * forMs + 1_000, () => finishUpgrade(maker));
    },
  },
  'late-downgrade': {
    words: 'returns to the old release, while all others shall finish the upgrade',
    begin: (maker, node, { forMs }) => {
      maker.replaceProgram(node, OLD_RELEASE, forMs);
      finishUpgrade(maker);
    },
  },
  'finish-upgrade': {
    words: 'and all others shall finish the upgrade',
    isPossible: ({ cluster }) => cluster.leader() !== undefined,
    begin: finishUpgrade,
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/**
 * Rare faults, and sequences that single faults hardly ever add up to. A run that has one of them has it many times. They are
 * drawn last, so a new kind here leaves most seeds as they are.
 */
export const SEQUENCE_KINDS = {
  flood: {
    words: 'is cut off, and gets many commands that it cannot commit',
    moment: 'heartbeat',
    begin: (maker, node, { forMs, dice }) => {
      const { cluster, client } = maker;
      const count = 20 + (dice % 200);
      maker.cutFor(2_500 + forMs, (from, to) => from === node || to === node);
      client.flood(node, count);
      // The next leader gets fewer, so that its snapshots end within the entries of this one.
      for (let step = 0; step < 6; step++)
        maker.after(1_200 + 200 * step, () => client.flood(cluster.leader() ?? node, Math.ceil(count / 10)));
    },
  },
  'hand-overs': {
    words: 'is cut off, while each node in turn shall lead',
    begin: (maker, node, { dice }) => {
      const nodes = maker.operator.inUse;
      const stepMs = 100 + (dice % 500);
      const turns = [...nodes, ...nodes];
      maker.cutFor(turns.length * stepMs, (from, to) => from === node || to === node);
      for (const [i, each] of turns.entries()) maker.after(i * stepMs, () => transferTo(maker, each));
    },
  },
  'late-renewal': {
    words: 'has a client that renews a lease just as it runs out',
    isPossible: ({ client }) => client.hasStore,
    begin: ({ client }, node) => client.renewLate(node),
  },
  ...DATA_SEQUENCE_KINDS,
  firewall: {
    words: 'refuses new connections',
    begin: (maker, node, { forMs }) => maker.refuseConnectionsFor(forMs, [node]),
  },
  'other-rules': {
    words: 'restarts with the other rules for lost data',
    // Only the present rules keep a node from voting that knows of its loss.
    isPossible: (_, node) => !node.hasLostData,
    begin: (maker, node, { forMs }) => {
      node.hasOldRules = !node.hasOldRules;
      maker.replaceProgram(node, node.program, forMs);
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

export type FaultKind = keyof typeof KINDS | keyof typeof UPGRADE_KINDS | keyof typeof SEQUENCE_KINDS;

export const ALL_KINDS: Readonly<Record<FaultKind, FaultDefinition>> = {
  ...KINDS,
  ...UPGRADE_KINDS,
  ...SEQUENCE_KINDS,
};

/** It may refuse: the node may be down. */
function transferTo({ cluster }: FaultInjector, node: SimNode): void {
  const leader = cluster.leader();
  leader?.server?.transferLeadership(leader === node ? null : node.id).catch(() => {});
}

/** It may refuse: a node may be down, or run the old release. */
function finishUpgrade({ cluster }: FaultInjector): void {
  cluster
    .leader()
    ?.server?.finishUpgrade()
    .catch(() => {});
}

function isRunning(node: SimNode): boolean {
  return statusOf(node) !== undefined;
}

function idsOf({ voters, learners }: Members): string {
  return [voters, learners].map((nodes) => nodes.map(({ id }) => id)).join(' ');
}
