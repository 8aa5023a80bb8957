import { createPrng, nextChance, nextInteger, nextUint32, type Prng, pickRandom } from '../../../lib/prng.ts';
import { CRITICAL_MOMENTS, type CriticalMoment } from './critical-moments.ts';
import {
  ALL_FAULTS,
  BASIC_FAULTS,
  type FaultKind,
  INDEPENDENT_FAULTS,
  SCENARIO_FAULTS,
  UPGRADE_FAULTS,
} from './fault-kinds.ts';

/** One fault in a run's plan. The same plan always has the same effect. */
export interface PlannedFault {
  /** The position in the plan, starting at 1. */
  readonly number: number;
  readonly kind: FaultKind;
  /** The simulated time, since the start of the run, at which the fault is due. */
  readonly atMs: number;
  readonly durationMs: number;
  /** If set, the fault waits from `atMs` until a node is at this moment (such as a vote), and hits that node. */
  readonly moment: CriticalMoment | undefined;
  /** A random number that selects the target member or, with a `moment`, a short delay after that moment. */
  readonly targetRandom: number;
  /** A random 32-bit integer from which the fault derives its remaining choices. */
  readonly random: number;
}

type UnnumberedFault = Omit<PlannedFault, 'number'>;

/** The kinds that most plans include: almost every protocol bug needs a leader change to appear. */
const COMMON_FAULT_KINDS: readonly FaultKind[] = ['power-loss', 'isolate'];

/** Creates the fault plan of a seed. In each plan, some kinds of faults are frequent and others never occur. */
export function planFaults(seed: number, durationMs: number, hasUpgrades: boolean): readonly PlannedFault[] {
  const prng = createPrng(`faults ${seed}`);
  const sample = <T>(items: readonly T[], probability: number) => items.filter(() => nextChance(prng, probability));
  const kinds = [
    ...sample(COMMON_FAULT_KINDS, 0.8),
    ...sample(Object.keys(BASIC_FAULTS) as FaultKind[], pickRandom(prng, [0.1, 0.2, 0.5])),
  ];
  const hasMembershipChanges = nextChance(prng, 0.4);
  const moments: readonly CriticalMoment[] = [
    'heartbeat',
    ...sample(Object.keys(CRITICAL_MOMENTS) as CriticalMoment[], 0.25),
    ...(hasMembershipChanges ? (['change'] as const) : []),
  ];
  const draw = (candidateKinds: readonly FaultKind[], gapMsMax: number) =>
    drawFaults(prng, candidateKinds, gapMsMax, durationMs);
  const maybeAddMoment = (fault: UnnumberedFault) =>
    nextChance(prng, 0.7) ? { ...fault, moment: pickRandom(prng, moments) } : fault;
  return [
    ...draw(kinds.length === 0 ? COMMON_FAULT_KINDS : kinds, nextInteger(prng, 400, 3_000)).map(maybeAddMoment),
    ...(hasMembershipChanges ? draw(['other-members'], nextInteger(prng, 1_000, 6_000)) : []),
    ...(hasUpgrades ? draw(Object.keys(UPGRADE_FAULTS) as FaultKind[], nextInteger(prng, 1_000, 10_000)) : []),
    ...sample(Object.keys(SCENARIO_FAULTS) as FaultKind[], 0.1).flatMap((kind) => draw([kind], 5_000)),
    ...(Object.keys(INDEPENDENT_FAULTS) as FaultKind[]).flatMap((kind) => {
      // Each of these kinds has its own generator, so that adding a kind does not change the other faults of a seed.
      const ownPrng = createPrng(`${kind} ${seed}`);
      return nextChance(ownPrng, ALL_FAULTS[kind].probability ?? 0.05)
        ? drawFaults(ownPrng, [kind], 5_000, durationMs)
        : [];
    }),
  ]
    .sort((a, b) => a.atMs - b.atMs)
    .map((fault, i) => ({ ...fault, number: i + 1 }));
}

/** Draws random faults for a run of `runDurationMs`, at most `gapMsMax` apart. */
function drawFaults(
  prng: Prng,
  kinds: readonly FaultKind[],
  gapMsMax: number,
  runDurationMs: number,
): readonly UnnumberedFault[] {
  const faults: UnnumberedFault[] = [];
  for (let atMs = nextInteger(prng, 0, gapMsMax); atMs <= runDurationMs; atMs += nextInteger(prng, 20, gapMsMax)) {
    const faultDurationMs = nextInteger(prng, 20, pickRandom(prng, [200, 1_000, 2_000, 2_000, 6_000]));
    const kind = pickRandom(prng, kinds);
    faults.push({
      kind,
      atMs,
      durationMs: faultDurationMs,
      moment: ALL_FAULTS[kind].moment,
      targetRandom: nextUint32(prng),
      random: nextUint32(prng),
    });
  }
  return faults;
}
