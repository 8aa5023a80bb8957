// Faults that destroy or roll back a node's data. A witness is a peer that saw the node commit beyond the end of its
// rolled-back log, and so can detect the rollback. Each fault derives its choices from one `random` integer.

import { LOG_DIRECTORY } from '../../../raft/storage/layout.ts';
import { readRememberedCommitIndex } from '../clients/operator.ts';
import { getNodeStatus, type SimNode } from '../node.ts';
import type { DiskFiles } from '../world/data-directories.ts';
import type { FaultDefinition, FaultInjector } from './fault-injector.ts';

/** The maximum age of a restored disk copy: long enough for peers to remember what the node wrote after it. */
const COPY_AGE_MS = 3_000;

/** The size of the region at the end of a log in which corruption can be mistaken for a torn write. */
const TAIL_BYTES = 1_500;

/** Whether a fault may destroy this node's data now. Only one node at a time may lose any. */
export function mayLoseData({ operator }: FaultInjector, node: SimNode): boolean {
  const { isIdle, members, activeNodes } = operator;
  return isIdle && members.voters.length >= 3 && activeNodes.includes(node) && getNodeStatus(node) !== undefined;
}

/** Faults that make a node lose data. The operator replaces the node shortly afterwards. */
export const DATA_FAULTS = {
  'old-copy': {
    description: 'will be rolled back to its current disk',
    isPossible: mayLoseData,
    inject: (injector, node, { random }) => restoreOldCopyAfter(injector, node, random % COPY_AGE_MS),
  },
  wipe: {
    description: 'restarts with an empty disk',
    isPossible: (injector, node) =>
      mayLoseData(injector, node) &&
      // Skip a sole initial member: with an empty disk, it would bootstrap a new cluster (docs/concepts.md).
      !(node.isInitialMember && injector.cluster.initialMembers.length === 1) &&
      // Every peer must remember the node's data, so that it can detect the loss.
      injector.operator.activeNodes.every((each) => each === node || readRememberedCommitIndex(each, node) > 0),
    inject: (injector, node) => injector.damageAndRestart(node, () => injector.cluster.replaceDisk(node)),
  },
  'bit-flip': {
    description: 'restarts with a flipped bit on its disk',
    isPossible: mayLoseData,
    inject: (injector, node, { random }) =>
      injector.damageAndRestart(node, () =>
        injector.cluster.replaceDiskFiles(node, flipRandomBit(node.disk.copyFiles(), random)),
      ),
  },
  'last-entry': {
    description: 'restarts with a flipped bit in its last entry',
    isPossible: mayLoseData,
    inject: (injector, node) => corruptLogTail(injector, node, { bytesFromEnd: 0, bit: 7 }),
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** Data losses combined with the circumstances that make them hardest to detect. */
export const DATA_SCENARIO_FAULTS = {
  // Rolls a node back, and for a while keeps it from connecting to the witnesses.
  'hidden-copy': {
    description: 'will be rolled back to its current disk, and cannot connect to the peers that would notice',
    isPossible: mayLoseData,
    inject: (injector, node, { random }) => {
      const { cluster, operator } = injector;
      const { voters, learners } = operator.members;
      const others = voters.filter((each) => each !== node);
      // Partition some voters away, so that they do not become witnesses.
      const unawareVoters = others.splice(random % others.length, Math.floor(others.length / 2));
      injector.blockLinksFor(COPY_AGE_MS, (from, to) => unawareVoters.includes(from) !== unawareVoters.includes(to));
      if (random & 0x100) {
        // In half of the cases, replace the other voters. The restored copy then knows neither that they were
        // removed, nor the new members that saw its later data.
        const spareNodes = cluster.nodes.filter((each) => !operator.activeNodes.includes(each));
        const newVoters = cluster.nodes.filter((each) => each === node || spareNodes.includes(each));
        if (spareNodes.length > 1) operator.targetMemberships.push({ voters: newVoters, learners });
      }
      restoreOldCopyAfter(injector, node, COPY_AGE_MS, (witnesses) => {
        const isWitness = (each: SimNode) => witnesses.includes(each);
        injector.refuseConnectionsFor(COPY_AGE_MS, witnesses);
        injector.blockLinksFor(
          COPY_AGE_MS,
          (from, to) => ![from, to].includes(node) && isWitness(from) !== isWitness(to),
        );
      });
    },
  },
  // Writes a command that resembles a torn write, then cuts the power and sometimes corrupts the log's tail.
  zeros: {
    description: 'writes a command with zero-filled sectors, then crashes and restarts',
    isPossible: (injector, node) => injector.edgeCaseClient.usesKvStore && mayLoseData(injector, node),
    inject: (injector, node, { durationMs, random }) => {
      injector.edgeCaseClient.sendZeros(node);
      // Crash within 60 ms. `durationMs` serves only as a second random number.
      injector.after(durationMs % 60, () => {
        if (random % 2 === 0 && mayLoseData(injector, node))
          corruptLogTail(injector, node, {
            bytesFromEnd: random & 2 ? 0 : (random >>> 5) % TAIL_BYTES,
            bit: random >>> 2,
          });
        else injector.restart(node);
      });
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/**
 * Copies a node's disk now and restores the copy after `delayMs`, unless too few peers could detect the rollback or
 * the node may not lose data by then. Calls `onRestored` with the witnesses.
 */
function restoreOldCopyAfter(
  injector: FaultInjector,
  node: SimNode,
  delayMs: number,
  onRestored?: (witnesses: readonly SimNode[]) => void,
): void {
  const oldFiles = node.disk.copyFiles();
  const { lastIndex = 0 } = getNodeStatus(node) ?? {};
  const { diskWipeCount } = node;
  injector.after(delayMs, () => {
    const others = injector.operator.activeNodes.filter((each) => each !== node);
    const witnesses = others.filter((each) => readRememberedCommitIndex(each, node) > lastIndex);
    if (witnesses.length === 0 || !mayLoseData(injector, node) || node.diskWipeCount !== diskWipeCount) return;
    injector.damageAndRestart(node, () => {
      injector.cluster.replaceDisk(node, oldFiles);
      node.witnesses = witnesses;
    });
    onRestored?.(witnesses);
  });
}

/** Restarts a node with one bit flipped. `bytesFromEnd` counts back from the log's last non-zero byte. */
function corruptLogTail(
  injector: FaultInjector,
  node: SimNode,
  { bytesFromEnd, bit }: Readonly<Record<'bytesFromEnd' | 'bit', number>>,
): void {
  injector.damageAndRestart(node, () => {
    const files = node.disk.copyFiles();
    const segments = [...files.keys()].filter((name) => name.startsWith(LOG_DIRECTORY) && name.endsWith('.log'));
    const path = segments.sort().at(-1) ?? '';
    const lastDataOffset = files.get(path)?.findLastIndex((byte) => byte !== 0) ?? -1;
    if (lastDataOffset >= 0)
      injector.cluster.replaceDiskFiles(node, flipBit(files, path, Math.max(0, lastDataOffset - bytesFromEnd), bit));
  });
}

function flipRandomBit(files: DiskFiles, random: number): DiskFiles {
  const nonEmpty = [...files].filter(([, bytes]) => bytes.length > 0);
  const [path = '', bytes = new Uint8Array(1)] = nonEmpty[random % nonEmpty.length] ?? [];
  return flipBit(files, path, Math.floor(random / 64) % bytes.length, random);
}

function flipBit(files: DiskFiles, path: string, offset: number, bit: number): DiskFiles {
  const changed = Uint8Array.from(files.get(path) ?? []);
  changed[offset] = (changed[offset] ?? 0) ^ (1 << (bit % 8));
  return new Map([...files, [path, changed]]);
}
