// Runs the seeds of `raft simulate`, in this process or in parallel child processes.

import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { SimulationOptions, SimulationReport, Violation } from '../../testing/sim/simulation.ts';

/** The simulation options that all seeds share. */
export interface Scenario extends Omit<SimulationOptions, 'seed'> {
  /** The path of the user's state machine module, from `--machine`. */
  readonly machineFile?: string | undefined;
}

/** A scenario to run for the seeds `from` to `to` (inclusive), in `jobs` parallel processes. */
export interface SeedsRequest extends Scenario {
  readonly from: number;
  readonly to: number;
  readonly jobs: number;
}

/** A line of `raft simulate --json`. `transcript` holds the last events if there is a violation, or is empty. */
export interface SeedReport extends Omit<SimulationReport, 'plan' | 'violation'> {
  readonly violation: Violation | null;
  /** The injected faults, by number in the seed's plan. After a violation, only those that reproduce it. */
  readonly faults: readonly number[];
}

const TRANSCRIPT_LINES_MAX = 60;

/** The most seeds per child process. It is large, because a process needs several seeds to warm up the JIT. */
const BATCH_SEEDS_MAX = 100;

/** Runs the seeds, in child processes if `jobs` is above 1, and yields each report as soon as it is ready. */
export async function* runSeeds(request: SeedsRequest): AsyncGenerator<SeedReport, void> {
  if (request.jobs === 1) {
    for (let seed = request.from; seed <= request.to; seed++) yield await runSeed(seed, request);
    return;
  }
  const pendingReports: SeedReport[] = [];
  let wakeConsumer = (): void => {};
  let nextSeed = request.from;
  const runWorker = async (): Promise<void> => {
    while (nextSeed <= request.to) {
      const from = nextSeed;
      nextSeed += Math.min(BATCH_SEEDS_MAX, Math.ceil((request.to - request.from + 1) / request.jobs));
      for await (const report of runInChildProcess({ ...request, from, to: Math.min(nextSeed - 1, request.to) })) {
        pendingReports.push(report);
        wakeConsumer();
      }
    }
  };
  let isDone = false;
  const allWorkers = Promise.all(Array.from({ length: request.jobs }, runWorker)).finally(() => {
    isDone = true;
    wakeConsumer();
  });
  while (!isDone || pendingReports.length > 0) {
    const report = pendingReports.shift();
    if (report !== undefined) yield report;
    else
      await new Promise<void>((resolve) => {
        wakeConsumer = resolve;
        if (isDone) resolve();
      });
  }
  await allWorkers;
}

function buildSimulateArguments(
  seeds: string | number,
  { nodes, durationMs, faults, machineFile }: Scenario,
): string[] {
  return [
    ...['simulate', '--seeds', `${seeds}`, '--nodes', `${nodes}`, '--duration', `${durationMs / 1_000}`],
    ...(machineFile === undefined ? [] : ['--machine', machineFile]),
    ...(faults === undefined ? [] : ['--faults', faults.join(',') || 'none']),
  ];
}

export function formatSimulateCommand(seeds: string | number, scenario: Scenario): string {
  return ['raft', ...buildSimulateArguments(seeds, scenario).map(quoteShellArg)].join(' ');
}

async function runSeed(seed: number, scenario: Scenario): Promise<SeedReport> {
  const { simulate } = await import('../../testing/sim/simulation.ts');
  const { shrinkFaults } = await import('../../testing/sim/shrink.ts');
  const options = { ...scenario, seed };
  const report = await simulate(options);
  return toSeedReport(report.violation === undefined ? report : await shrinkFaults(options, report));
}

function toSeedReport(report: SimulationReport): SeedReport {
  const { seed, violation, linearizable, answered, commands, needsRecovery, disaster, plan, hash, transcript } = report;
  return {
    seed,
    violation: violation ?? null,
    linearizable,
    answered,
    commands,
    needsRecovery,
    disaster,
    hash,
    faults: plan.map(({ number }) => number),
    transcript: violation === undefined ? [] : transcript.slice(-TRANSCRIPT_LINES_MAX),
  };
}

async function* runInChildProcess(request: SeedsRequest): AsyncGenerator<SeedReport, void> {
  const { from, to } = request;
  const { execa } = await import('execa');
  const programArgs = [...process.execArgv, requirePresent(process.argv[1], 'the file that Node was started with')];
  const child = execa(
    process.execPath,
    [...programArgs, ...buildSimulateArguments(`${from}..${to}`, request), '--jobs', '1', '--json'],
    { stdin: 'ignore', stderr: 'inherit', buffer: false, reject: false },
  );
  let nextSeed = from;
  for await (const line of child) {
    const report: SeedReport | { readonly error: Pick<RaftError, 'code' | 'message'> } = JSON.parse(String(line));
    if ('error' in report) throw new RaftError(report.error.code, report.error.message);
    yield report;
    nextSeed++;
  }
  if (nextSeed > to) return;
  const { exitCode, signal } = await child;
  throw new RaftError('unexpected', `The process for seed ${nextSeed} exited early (${signal ?? exitCode}).`, {
    suggestions: [formatSimulateCommand(nextSeed, request)],
  });
}
