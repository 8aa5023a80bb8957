// Damages copies of real etcd members in the ways that users report. A seed decides each wreck.

import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Dice } from '../../support/fuzz-dice.ts';

const [PAGE_BYTES, SECTOR_BYTES] = [4096, 512];
const [BRANCH_FLAG, LEAF_FLAG, FREE_LIST_FLAG] = [0x01, 0x02, 0x10];

/** `earlier` are copies of the same file from before its last commits. */
type Damage = (file: Buffer, dice: Dice, earlier: readonly Buffer[]) => Buffer;

const pick = <T>(dice: Dice, items: readonly T[]) => items[dice.integer(0, items.length - 1)] as T;

const zero = (file: Buffer, start: number, bytes: number) =>
  file.fill(0, Math.min(start, file.length), Math.min(start + bytes, file.length));

function listPages(file: Buffer, flags: number): number[] {
  return Array.from({ length: Math.floor(file.length / PAGE_BYTES) }, (_, id) => id).filter(
    (id) => file.readBigUInt64LE(id * PAGE_BYTES) === BigInt(id) && file.readUInt16LE(id * PAGE_BYTES + 8) === flags,
  );
}

/** The disk has acknowledged writes, but has kept the earlier content of some pages or sectors. */
function loseWrites(unitBytes: number): Damage {
  return (file, dice, earlier) => {
    const old = Buffer.alloc(file.length);
    pick(dice, earlier).copy(old);
    const share = pick(dice, [0.05, 0.3, 0.7, 1]);
    if (dice.chance(0.5)) old.copy(file, 0, 0, 2 * PAGE_BYTES);
    for (let at = 2 * PAGE_BYTES; at < file.length; at += unitBytes)
      if (dice.chance(share)) old.copy(file, at, at, at + unitBytes);
    return file;
  };
}

function zeroRanges(unitBytes: number, unitsMax: number, rangesMax: number): Damage {
  return (file, dice) => {
    for (let count = dice.integer(1, rangesMax); count > 0; count--) {
      const start = dice.integer(0, Math.floor(file.length / unitBytes)) * unitBytes;
      zero(file, start, dice.integer(1, unitsMax) * unitBytes);
    }
    return file;
  };
}

const SINGLE_DAMAGES = {
  'lost pages': loseWrites(PAGE_BYTES),
  'lost sectors': loseWrites(SECTOR_BYTES),
  'zeroed pages': zeroRanges(PAGE_BYTES, 1, 10),
  'zeroed sectors': zeroRanges(SECTOR_BYTES, 64, 3),
  'zeroed bytes': zeroRanges(1, 32_768, 3),
  'cut file': (file, dice) => file.subarray(0, dice.integer(file.length >> 2, file.length)),
  'meta pages': (file) => zero(file, 0, 2 * PAGE_BYTES),
  'meta pages, branches': (file) => {
    for (const id of [0, 1, ...listPages(file, BRANCH_FLAG)]) zero(file, id * PAGE_BYTES, PAGE_BYTES);
    return file;
  },
  // A free list that names pages in use makes bbolt write other pages over them.
  'free list': (file, dice) => {
    const leaves = listPages(file, LEAF_FLAG);
    for (let count = dice.integer(1, 4); count > 0 && leaves.length > 0; count--) {
      const [from, id] = [pick(dice, leaves) * PAGE_BYTES, dice.integer(2, Math.floor(file.length / PAGE_BYTES) - 1)];
      file.copy(file, id * PAGE_BYTES, from, from + PAGE_BYTES * (1 + file.readUInt32LE(from + 12)));
      file.writeBigUInt64LE(BigInt(id), id * PAGE_BYTES);
      if (count === 1) file.writeUInt16LE(FREE_LIST_FLAG, id * PAGE_BYTES + 8);
    }
    return file;
  },
} satisfies Record<string, Damage>;

const DAMAGES = {
  ...SINGLE_DAMAGES,
  several: (file, dice, earlier) =>
    Object.values<Damage>(SINGLE_DAMAGES).reduce(
      (each, damage) => (dice.chance(0.3) ? damage(each, dice, earlier) : each),
      file,
    ),
} satisfies Record<string, Damage>;

export type DamageName = keyof typeof DAMAGES;
export const DAMAGE_NAMES = Object.keys(DAMAGES) as DamageName[];

export const LOG_STATES = ['none', 'intact', 'damaged'] as const;

export interface Wreck {
  readonly damage: DamageName | 'deleted';
  readonly log: (typeof LOG_STATES)[number];
}

/** `member` has `db`, `earlier-N.db`, `snap` and `wal`. Writes a data directory to `target`. */
export function wreckMember(member: string, target: string, { damage, log }: Wreck, dice: Dice): void {
  const [snap, wal] = [join(target, 'member/snap'), join(target, 'member/wal')];
  const read = (name: string) => readFileSync(join(member, name));
  cpSync(join(member, 'snap'), snap, { recursive: true });
  const earlier = readdirSync(member).filter((name) => name.startsWith('earlier-'));
  if (damage !== 'deleted')
    writeFileSync(join(snap, 'db'), DAMAGES[damage](read('db'), dice, earlier.sort().map(read)));
  if (log === 'none') return;
  mkdirSync(wal);
  for (const name of readdirSync(join(member, 'wal'))) {
    const damageLog = DAMAGES[pick(dice, ['cut file', 'zeroed pages', 'zeroed sectors'] as const)];
    if (log === 'intact') symlinkSync(join(member, 'wal', name), join(wal, name));
    else writeFileSync(join(wal, name), damageLog(read(join('wal', name)), dice, []));
  }
}
