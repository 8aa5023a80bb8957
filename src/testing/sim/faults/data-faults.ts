import { LOG_DIRECTORY } from '../../../raft/storage/layout.ts';
import { rememberedIndex } from '../clients/operator.ts';
import { type SimNode, statusOf } from '../node.ts';
import type { Files } from '../world/data-directories.ts';
import type { FaultDefinition, FaultInjector } from './faults.ts';

/** In simulated milliseconds: long enough for peers to remember what a node has written since it was copied. */
const COPY_AGE_MS = 3_000;

/** The end of a log in which damage can pass for a torn write. */
const TAIL_BYTES = 1_500;

/** A majority must keep all data, so only one node at a time may lose some. */
export function isUnharmed({ operator }: FaultInjector, node: SimNode): boolean {
  const { isIdle, members, inUse } = operator;
  return isIdle && members.voters.length >= 3 && inUse.includes(node) && statusOf(node) !== undefined;
}

/** Faults that take data from a node. The operator replaces it a while later. */
export const DATA_KINDS = {
  'old-copy': {
    words: 'will come back with the disk that it has now',
    isPossible: isUnharmed,
    begin: (maker, node, { dice }) => restoreAfter(maker, node, dice % COPY_AGE_MS),
  },
  wipe: {
    words: 'comes back with an empty disk',
    isPossible: (maker, node) =>
      isUnharmed(maker, node) &&
      // Nobody can keep the only initial member from beginning again (docs/GUARANTEES.md).
      !(node.isInitial && maker.cluster.initialMembers.length === 1) &&
      maker.operator.inUse.every((each) => each === node || rememberedIndex(each, node) > 0),
    begin: (maker, node) => maker.impair(node, () => maker.cluster.replaceDisk(node)),
  },
  'bit-flip': {
    words: 'comes back with a wrong bit on its disk',
    isPossible: isUnharmed,
    begin: (maker, node, { dice }) =>
      maker.impair(node, () => maker.cluster.damageDisk(node, flipAnyBit(node.disk.files(), dice))),
  },
  'last-entry': {
    words: 'comes back with a wrong bit in its last entry',
    isPossible: isUnharmed,
    begin: (maker, node) => damageTail(maker, node, { before: 0, bit: 7 }),
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** The same losses in the circumstances that hide them best. */
export const DATA_SEQUENCE_KINDS = {
  'hidden-copy': {
    words: 'will come back with the disk that it has now, and those who know will refuse its connections',
    isPossible: (maker, node) => isUnharmed(maker, node) && !node.hasOldRules,
    begin: (maker, node, { dice }) => {
      const { cluster, operator } = maker;
      const { voters, learners } = operator.members;
      const others = voters.filter((each) => each !== node);
      const unaware = others.splice(dice % others.length, Math.floor(others.length / 2));
      maker.cutFor(COPY_AGE_MS, (from, to) => unaware.includes(from) !== unaware.includes(to));
      if (dice & 0x100) {
        // The copy will then know neither that the others are gone, nor the nodes that have seen its later data.
        const spare = cluster.nodes.filter((each) => !operator.inUse.includes(each));
        const next = cluster.nodes.filter((each) => each === node || spare.includes(each));
        if (spare.length > 1) operator.goals.push({ voters: next, learners });
      }
      restoreAfter(maker, node, COPY_AGE_MS, (witnesses) => {
        const isWitness = (each: SimNode) => witnesses.includes(each);
        maker.refuseConnectionsFor(COPY_AGE_MS, witnesses);
        maker.cutFor(
          COPY_AGE_MS,
          (from, to) => ![from, to].includes(node) && isWitness(from) !== isWitness(to),
        );
      });
    },
  },
  zeros: {
    words: 'writes a command with sectors of zeros, and comes back after a crash',
    isPossible: (maker, node) => maker.client.hasStore && isUnharmed(maker, node),
    begin: (maker, node, { forMs, dice }) => {
      maker.client.sendZeros(node);
      maker.after(forMs % 60, () => {
        if (dice % 2 === 0 && isUnharmed(maker, node))
          damageTail(maker, node, { before: dice & 2 ? 0 : (dice >>> 5) % TAIL_BYTES, bit: dice >>> 2 });
        else maker.restart(node);
      });
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** Copies the disk of a node, and puts the copy back later. `restored` gets the nodes that can notice it. */
function restoreAfter(
  maker: FaultInjector,
  node: SimNode,
  delayMs: number,
  restored?: (witnesses: readonly SimNode[]) => void,
): void {
  const copy = node.disk.files();
  const { lastIndex = 0 } = statusOf(node) ?? {};
  const { births } = node;
  maker.after(delayMs, () => {
    const others = maker.operator.inUse.filter((each) => each !== node);
    const witnesses = others.filter((each) => rememberedIndex(each, node) > lastIndex);
    // By the old rules, a copy that was told so can still vote with those that do not know.
    const needed = node.hasOldRules ? others.length : 1;
    if (witnesses.length < needed || !isUnharmed(maker, node) || node.births !== births) return;
    maker.impair(node, () => {
      maker.cluster.replaceDisk(node, copy);
      node.witnesses = witnesses;
    });
    restored?.(witnesses);
  });
}

/** Flips a bit in the byte that is `before` bytes from the last one of the log that is not zero. */
function damageTail(
  maker: FaultInjector,
  node: SimNode,
  { before, bit }: Readonly<Record<'before' | 'bit', number>>,
): void {
  maker.impair(node, () => {
    const files = node.disk.files();
    const segments = [...files.keys()].filter(
      (name) => name.startsWith(LOG_DIRECTORY) && name.endsWith('.log'),
    );
    const path = segments.sort().at(-1) ?? '';
    const last = files.get(path)?.findLastIndex((byte) => byte !== 0) ?? -1;
    if (last >= 0) maker.cluster.damageDisk(node, flipBit(files, path, Math.max(0, last - before), bit));
  });
}

function flipAnyBit(files: Files, dice: number): Files {
  const full = [...files].filter(([, bytes]) => bytes.length > 0);
  const [path = '', bytes = new Uint8Array(1)] = full[dice % full.length] ?? [];
  return flipBit(files, path, Math.floor(dice / 64) % bytes.length, dice);
}

function flipBit(files: Files, path: string, offset: number, bit: number): Files {
  const changed = Uint8Array.from(files.get(path) ?? []);
  changed[offset] = (changed[offset] ?? 0) ^ (1 << (bit % 8));
  return new Map([...files, [path, changed]]);
}
