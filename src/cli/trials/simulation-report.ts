import { pluralize } from '../../lib/text/counted.ts';
import type { BarProgress, DescribeRate } from '../io/progress-bar.ts';
import type { MachineModule } from './load-machine.ts';
import { commandFor, type Scenario, type SeedReport, type SeedsRequest } from './run-seeds.ts';

/** By property, the mistakes in a user's machine that violate it. */
const USUAL_CAUSES: Readonly<Record<string, readonly string[]>> = {
  'State Machine Safety': [
    '  Look for clocks, random numbers, variables outside the machine, and snapshots that lack something or change later.',
    '  If equal states can have different snapshots, give the machine a hash().',
  ],
  responses: ['  Check that the machine does not change the bytes that apply has returned.'],
};

/** The violation of a seed, and the command that reproduces it. */
export function failureLines(
  { seed, violation, faults, transcript }: SeedReport,
  scenario: Scenario,
): string {
  return [
    ...transcript,
    '',
    `Seed ${seed} violates ${violation?.property}: ${violation?.detail}`,
    ...(scenario.machineFile === undefined ? [] : (USUAL_CAUSES[violation?.property ?? ''] ?? [])),
    `  ${commandFor(seed, { ...scenario, faults })}   # repeats it, with ${pluralize(faults.length, 'fault')}`,
    '  With --record FILE, raft top --replay FILE shows it.',
    '',
  ].join('\n');
}

export function simulationSummary({
  seeds,
  failed,
  undecided,
  stuck,
  skipped,
  answered,
  nodes,
  durationMs,
}: Scenario &
  Readonly<Record<'seeds' | 'failed' | 'undecided' | 'stuck' | 'skipped' | 'answered', number>>): string {
  const scale = `${pluralize(seeds, 'seed')}, up to ${pluralize(nodes, 'node')}, ${durationMs / 1_000} s of faults each`;
  const verdict = failed === 0 ? 'no violations' : `${pluralize(failed, 'seed')} failed`;
  const doubt =
    undecided === 0
      ? ''
      : ` Linearizability is undecided for ${pluralize(undecided, 'seed')}: there are too many possible orders.`;
  const excused =
    stuck === 0
      ? ''
      : ` For ${pluralize(stuck, 'seed')}, progress was not checked in full: a majority could elect no leader, because a node could not show that it had lost nothing.`;
  const untried =
    skipped === 0
      ? ''
      : ` For ${pluralize(skipped, 'seed')}, raft recover was not tried: it needs temporary files. Set TMPDIR to a directory that you can write to.`;
  return `${scale}: ${answered.toLocaleString('en')} requests answered, ${verdict}.${doubt}${excused}${untried}`;
}

/** What a run without violations shows about a user's machine. */
export function machineSummary({ file, hasState }: MachineModule): string {
  return hasState
    ? `The nodes that ran ${file} agreed on all responses and states, by hash() or by snapshots of up to 1 MiB.`
    : `The nodes that ran ${file} agreed on all responses. States were not compared: it has no snapshot() or hash().`;
}

/** Which seeds of a simulation are done. */
export class SeedProgress {
  readonly #request: SeedsRequest;
  readonly #done = new Set<number>();
  #failed = 0;

  constructor(request: SeedsRequest) {
    this.#request = request;
  }

  add({ seed, violation }: SeedReport): void {
    this.#done.add(seed);
    if (violation !== null) this.#failed++;
  }

  readonly progress = (): BarProgress => ({ done: this.#done.size, total: this.#total });

  readonly detail: DescribeRate = () => this.#count;

  /** The seeds that an interrupted run has completed, and the command for the rest. */
  rest(): string {
    const { from, to } = this.#request;
    let next = from;
    while (this.#done.has(next)) next++;
    return `${this.#count} done. To go on: ${commandFor(`${next}..${to}`, this.#request)}`;
  }

  get #total(): number {
    return this.#request.to - this.#request.from + 1;
  }

  get #count(): string {
    const failed = this.#failed === 0 ? '' : `, ${this.#failed} failed`;
    return `${this.#done.size} of ${pluralize(this.#total, 'seed')}${failed}`;
  }
}
