// Output and progress of `raft simulate`.

import { sum } from '../../lib/math.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { addReason } from '../../lib/text/suggestion.ts';
import type { CommandCounts } from '../../testing/check/command-sampler.ts';
import { advice } from '../io/advice.ts';
import { markStrings, type Output } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import type { BarProgress, DescribeRate } from '../io/progress-bar.ts';
import { span } from '../tui/screen/line.ts';
import type { LoadedMachineModule } from './load-machine.ts';
import { formatSimulateCommand, type Scenario, type SeedReport, type SeedsRequest } from './run-seeds.ts';

/** For each checked property, the common mistakes in a user's state machine that violate it. */
const USUAL_CAUSES: Readonly<Record<string, readonly string[]>> = {
  'State Machine Safety': [
    '  Look for clocks, random numbers, variables outside the machine, and snapshots that are incomplete or mutated later.',
    '  If equal states of a machine from createMachine() can have different snapshots, give it a hash().',
  ],
  responses: ['  Check that the machine does not change the bytes that apply has returned.'],
};

/** The exit codes of `raft simulate` and `raft chaos` for a safety violation, and for a cluster that did not recover. */
export const VIOLATION_EXIT_CODE = { safety: 4, liveness: 5 } as const;

export function renderSeedFailure({ seed, violation, faults, transcript }: SeedReport, scenario: Scenario): Output {
  return [
    ...transcript,
    '',
    paragraph(span(`Seed ${seed} failed the ${violation?.property} check:`, 'fatal'), ` ${violation?.detail}`),
    scenario.machineFile === undefined ? undefined : markStrings(USUAL_CAUSES[violation?.property ?? ''], paragraph),
    advice(
      addReason(
        `  ${formatSimulateCommand(seed, { ...scenario, faults })}`,
        `reproduces it, with ${pluralize(faults.length, 'fault')}`,
      ),
    ),
    paragraph('  To watch it, add --record FILE, then run raft top --replay FILE.'),
    '',
  ];
}

/**
 * Formats the totals of a run. `answered` counts requests; the others count seeds. `undecided`: the linearizability
 * check was inconclusive. `stuck`: no node could be elected. `skipped`: `raft recover` could not be tested.
 */
export function renderSimulationSummary(
  totals: Readonly<Record<'seeds' | 'failed' | 'undecided' | 'stuck' | 'skipped' | 'answered', number>>,
  { nodes, durationMs }: Scenario,
): Output {
  const { seeds, failed, undecided, stuck, skipped, answered } = totals;
  const scenarioText = `${pluralize(seeds, 'seed')}, up to ${pluralize(nodes, 'node')}, ${durationMs / 1_000} s of faults each`;
  const verdict =
    failed === 0 ? span('no violations', 'healthy') : span(`${pluralize(failed, 'seed')} failed`, 'fatal');
  const undecidedNote =
    undecided === 0
      ? ''
      : ` Linearizability is undecided for ${pluralize(undecided, 'seed')}: there are too many possible orders.`;
  const stuckNote =
    stuck === 0
      ? ''
      : ` For ${pluralize(stuck, 'seed')}, progress was not checked in full: a majority could not elect a leader, because a node could not rule out data loss.`;
  const skippedNote =
    skipped === 0
      ? ''
      : ` For ${pluralize(skipped, 'seed')}, raft recover was not tried: it needs temporary files. Set TMPDIR to a directory that you can write to.`;
  const intro = `${scenarioText}: ${answered.toLocaleString('en')} requests answered, `;
  return paragraph(intro, verdict, `.${undecidedNote}${stuckNote}${skippedNote}`);
}

/** Describes what a run without violations has verified about a user's state machine. */
export function formatMachineSummary({ file, canCompareState }: LoadedMachineModule): string {
  return canCompareState
    ? `The nodes that ran ${file} agreed on all responses and states (compared using hash() or snapshots of up to 1 MiB).`
    : `The nodes that ran ${file} agreed on all responses. States were not compared: it has no snapshot() or hash().`;
}

/** Renders the outcomes of each command of a defined machine, summed over `runs`. */
export function renderCommandCounts(runs: readonly CommandCounts[]): readonly string[] {
  return Object.keys(runs[0] ?? {}).map((name) => {
    const [succeeded, threw, refused] = (['succeeded', 'threw', 'refused'] as const).map((outcome) =>
      sum(runs.map((counts) => counts[name]?.[outcome] ?? 0)).toLocaleString('en'),
    );
    const warning = succeeded === '0' ? ` NOT TESTED: give it valid inputs in samples.${name}.` : '';
    return `  ${name}: ${succeeded} succeeded, ${threw} threw, ${refused} refused by a schema.${warning}`;
  });
}

export class SeedProgress {
  readonly #request: SeedsRequest;
  readonly #completedSeeds = new Set<number>();
  #failedCount = 0;

  constructor(request: SeedsRequest) {
    this.#request = request;
  }

  add({ seed, violation }: SeedReport): void {
    this.#completedSeeds.add(seed);
    if (violation !== null) this.#failedCount++;
  }

  readonly getProgress = (): BarProgress => ({ done: this.#completedSeeds.size, total: this.#totalSeeds });

  readonly describeRate: DescribeRate = () => this.#countText;

  describeInterruption(): string {
    const { from, to } = this.#request;
    let nextSeed = from;
    while (this.#completedSeeds.has(nextSeed)) nextSeed++;
    return `${this.#countText} done. To continue: ${formatSimulateCommand(`${nextSeed}..${to}`, this.#request)}`;
  }

  get #totalSeeds(): number {
    return this.#request.to - this.#request.from + 1;
  }

  get #countText(): string {
    const failed = this.#failedCount === 0 ? '' : `, ${this.#failedCount} failed`;
    return `${this.#completedSeeds.size} of ${pluralize(this.#totalSeeds, 'seed')}${failed}`;
  }
}
