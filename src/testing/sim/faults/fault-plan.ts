import { createPrng, nextChance, nextInteger, nextUint32, type Prng, pickRandom } from '../../../lib/prng.ts';
import { ALL_KINDS, type FaultKind, KINDS, SEQUENCE_KINDS, UPGRADE_KINDS } from './fault-kinds.ts';
import { MOMENTS, type Moment } from './moments.ts';

/** A planned fault. The same plan always has the same effect. */
export interface Fault {
  readonly number: number;
  readonly kind: FaultKind;
  readonly atMs: number;
  readonly forMs: number;
  /** From `atMs` on, it waits for the first node that has this moment. */
  readonly moment: Moment | undefined;
  /** Otherwise this number chooses a member. */
  readonly node: number;
  /** For further choices. */
  readonly dice: number;
}

type Unnumbered = Omit<Fault, 'number'>;

/** These are in most plans: nearly every bug of the protocol needs a change of leader to show. */
const USUAL: readonly FaultKind[] = ['power-loss', 'isolate'];

/** Plans faults at random. Each plan has its own mix: some kinds and moments often, others never. */
export function planFaults(seed: number, durationMs: number, hasUpgrades: boolean): readonly Fault[] {
  const prng = createPrng(`faults ${seed}`);
  const some = <T>(all: readonly T[], part: number) => all.filter(() => nextChance(prng, part));
  const kinds = [
    ...some(USUAL, 0.8),
    ...some(Object.keys(KINDS) as FaultKind[], pickRandom(prng, [0.1, 0.2, 0.5])),
  ];
  const changes = nextChance(prng, 0.4);
  const moments: readonly Moment[] = [
    'heartbeat',
    ...some(Object.keys(MOMENTS) as Moment[], 0.25),
    ...(changes ? (['change'] as const) : []),
  ];
  const draw = (from: readonly FaultKind[], gapMsMax: number) => drawFaults(prng, from, gapMsMax, durationMs);
  const aim = (fault: Unnumbered) =>
    nextChance(prng, 0.7) ? { ...fault, moment: pickRandom(prng, moments) } : fault;
  return [
    ...draw(kinds.length === 0 ? USUAL : kinds, nextInteger(prng, 400, 3_000)).map(aim),
    ...(changes ? draw(['other-members'], nextInteger(prng, 1_000, 6_000)) : []),
    ...(hasUpgrades ? draw(Object.keys(UPGRADE_KINDS) as FaultKind[], nextInteger(prng, 1_000, 10_000)) : []),
    ...some(Object.keys(SEQUENCE_KINDS) as FaultKind[], 0.1).flatMap((kind) => draw([kind], 5_000)),
  ]
    .sort((a, b) => a.atMs - b.atMs)
    .map((fault, i) => ({ ...fault, number: i + 1 }));
}

function drawFaults(
  prng: Prng,
  kinds: readonly FaultKind[],
  gapMsMax: number,
  durationMs: number,
): readonly Unnumbered[] {
  const faults: Unnumbered[] = [];
  for (
    let atMs = nextInteger(prng, 0, gapMsMax);
    atMs <= durationMs;
    atMs += nextInteger(prng, 20, gapMsMax)
  ) {
    const forMs = nextInteger(prng, 20, pickRandom(prng, [200, 1_000, 2_000, 2_000, 6_000]));
    const kind = pickRandom(prng, kinds);
    faults.push({
      kind,
      atMs,
      forMs,
      moment: ALL_KINDS[kind].moment,
      node: nextUint32(prng),
      dice: nextUint32(prng),
    });
  }
  return faults;
}
