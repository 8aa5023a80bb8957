import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { SimulationReport, Violation } from '../../testing/sim/report.ts';
import type { SimulationOptions } from '../../testing/sim/simulation.ts';

/** What is the same for all seeds. */
export interface Scenario extends Omit<SimulationOptions, 'seed'> {
  /** What `loadMachine` loads. */
  readonly machineFile?: string | undefined;
}

export interface SeedsRequest extends Scenario {
  readonly from: number;
  readonly to: number;
  readonly jobs: number;
}

/** A line of `raft simulate --json`. Only after a violation, it has the last events of the run. */
export interface SeedReport extends Omit<SimulationReport, 'plan' | 'violation'> {
  readonly violation: Violation | null;
  /** The numbers of all faults; after a violation, only of those that cause it. */
  readonly faults: readonly number[];
}

/** The last lines of a transcript that a report has. */
const TRANSCRIPT_LINES_MAX = 60;

/** A process gets this many seeds at a time: it needs several until its code is optimized. */
const SEEDS_AT_A_TIME = 100;

/** Runs seeds, several at a time in processes of their own, and yields each report as soon as it is there. */
export async function* runSeeds(request: SeedsRequest): AsyncGenerator<SeedReport, void> {
  if (request.jobs === 1) {
    for (let seed = request.from; seed <= request.to; seed++) yield await runSeed(seed, request);
    return;
  }
  const reports: SeedReport[] = [];
  let wake = (): void => {};
  let next = request.from;
  const work = async (): Promise<void> => {
    while (next <= request.to) {
      const from = next;
      next += Math.min(SEEDS_AT_A_TIME, Math.ceil((request.to - request.from + 1) / request.jobs));
      for await (const report of inProcess({ ...request, from, to: Math.min(next - 1, request.to) })) {
        reports.push(report);
        wake();
      }
    }
  };
  let isOver = false;
  const all = Promise.all(Array.from({ length: request.jobs }, work)).finally(() => {
    isOver = true;
    wake();
  });
  while (!isOver || reports.length > 0) {
    const report = reports.shift();
    if (report !== undefined) yield report;
    else
      await new Promise<void>((resolve) => {
        wake = resolve;
        if (isOver) resolve();
      });
  }
  await all;
}

/** The arguments of raft that run these seeds. */
function argumentsFor(
  seeds: string | number,
  { nodes, durationMs, faults, machineFile }: Scenario,
): string[] {
  return [
    ...['simulate', '--seeds', `${seeds}`, '--nodes', `${nodes}`, '--duration', `${durationMs / 1_000}`],
    ...(machineFile === undefined ? [] : ['--machine', machineFile]),
    ...(faults === undefined ? [] : ['--faults', faults.join(',') || 'none']),
  ];
}

export function commandFor(seeds: string | number, scenario: Scenario): string {
  return `raft ${argumentsFor(seeds, scenario)
    .map((word) => quoteShellArg(word))
    .join(' ')}`;
}

async function runSeed(seed: number, scenario: Scenario): Promise<SeedReport> {
  const { simulate } = await import('../../testing/sim/simulation.ts');
  const { shrinkFaults } = await import('../../testing/sim/shrink.ts');
  const options = { ...scenario, seed };
  const report = await simulate(options);
  return reportOf(report.violation === undefined ? report : await shrinkFaults(options, report));
}

function reportOf(report: SimulationReport): SeedReport {
  const { seed, violation, linearizable, answered, needsRecovery, disaster, plan, hash, transcript } = report;
  return {
    seed,
    violation: violation ?? null,
    linearizable,
    answered,
    needsRecovery,
    disaster,
    hash,
    faults: plan.map(({ number }) => number),
    transcript: violation === undefined ? [] : transcript.slice(-TRANSCRIPT_LINES_MAX),
  };
}

/** Runs this command for some seeds in another process. */
async function* inProcess(request: SeedsRequest): AsyncGenerator<SeedReport, void> {
  const { from, to } = request;
  const { execa } = await import('execa');
  const program = [
    ...process.execArgv,
    requirePresent(process.argv[1], 'the file that Node was started with'),
  ];
  const child = execa(
    process.execPath,
    [...program, ...argumentsFor(`${from}..${to}`, request), '--jobs', '1', '--json'],
    {
      stdin: 'ignore',
      stderr: 'inherit',
      buffer: false,
      reject: false,
    },
  );
  let next = from;
  for await (const line of child) {
    const report: SeedReport | { readonly error: Pick<RaftError, 'code' | 'message'> } = JSON.parse(
      String(line),
    );
    if ('error' in report) throw new RaftError(report.error.code, report.error.message);
    yield report;
    next++;
  }
  if (next > to) return;
  const { exitCode, signal } = await child;
  throw new RaftError('unexpected', `The process for seed ${next} ended early (${signal ?? exitCode}).`, {
    suggestions: [commandFor(next, request)],
  });
}
