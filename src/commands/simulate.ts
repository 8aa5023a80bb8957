import { availableParallelism } from 'node:os';
import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { recordingFileFlag } from '../cli/cluster/recording.ts';
import { addSuggestions } from '../cli/failure.ts';
import { countFlag, secondsFlag } from '../cli/flags/flags.ts';
import { parseRange } from '../cli/flags/parse-values.ts';
import { markStrings } from '../cli/io/output.ts';
import { paragraph } from '../cli/io/paragraph.ts';
import { type LiveBar, withPollingProgressBar } from '../cli/io/progress-bar.ts';
import { loadMachineModule } from '../cli/trials/load-machine.ts';
import { runSeeds, type SeedReport, type SeedsRequest } from '../cli/trials/run-seeds.ts';
import {
  formatMachineSummary,
  renderCommandCounts,
  renderSeedFailure,
  renderSimulationSummary,
  SeedProgress,
  VIOLATION_EXIT_CODE,
} from '../cli/trials/simulation-report.ts';
import { createUsageError, toRaftError } from '../lib/errors.ts';
import { suggest } from '../lib/text/suggestion.ts';
import type { CommandCounts } from '../testing/check/command-sampler.ts';

const SEEDS_MAX = 1_000_000;
const DEFAULT_SEEDS = '1..20';
const DEFAULT_NODES = 5;
const DEFAULT_DURATION_MS = 60_000;

export class Simulate extends BaseCommand {
  static override summary = 'Search for bugs: run clusters through random faults in simulated time.';

  static override description =
    prose`Runs the production code on simulated disks, networks and clocks. A seed determines the size, timing and load
of a cluster, and its faults, such as power loss, packet loss, bit flips and membership changes. The same seed always
produces the same run.

After the faults, the cluster must recover, and the client history must be linearizable. The exit code is 4 if a safety
property is violated, and 5 if the cluster does not recover. The output then shows a reduced list of faults, and a
command that reproduces the failure.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --seeds 1..300 --jobs 2',
    '<%= config.bin %> <%= command.id %> --seeds 17 --faults 3,8 --nodes 3',
    '<%= config.bin %> <%= command.id %> --machine bank-machine.js',
    '<%= config.bin %> <%= command.id %> --seeds 17 --record seed17.ndjson',
  ];

  static override flags = {
    seeds: Flags.string({
      description: `A seed, or a range of seeds. Default: ${DEFAULT_SEEDS}.`,
      helpValue: 'SEED[..SEED]',
    }),
    nodes: countFlag({
      description: `Maximum number of nodes. The seed determines how many are initial members. Default: ${DEFAULT_NODES}.`,
      max: 7,
    }),
    duration: secondsFlag({
      char: 'd',
      description: `How long to inject faults, in simulated time. Default: ${DEFAULT_DURATION_MS / 1_000}.`,
    }),
    jobs: countFlag({
      char: 'j',
      description: 'Seeds to run in parallel. Default: the number of CPUs.',
      max: 256,
    }),
    faults: Flags.string({
      description:
        'Inject only these faults, numbered as in the output of a failed run. Use "none" to inject no faults.',
      helpValue: 'N[,N]',
    }),
    machine: Flags.string({
      description:
        'Check that your state machine is deterministic. The file must export either the result of defineMachine, or two functions: createMachine() and command(random).',
      helpValue: 'FILE',
    }),
    record: recordingFileFlag({
      description: 'Record the run of one seed in a new file, for raft top --replay.',
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Simulate);
    const [firstSeed, lastSeed] = parseRange(flags.seeds ?? DEFAULT_SEEDS, { min: 0, max: SEEDS_MAX });
    const { record: recordingFile } = flags;
    if (recordingFile !== undefined && firstSeed !== lastSeed)
      throw createUsageError('--record needs one seed.', [
        suggest('simulate', [{ seeds: firstSeed, record: recordingFile }]),
      ]);
    const machineModule = flags.machine === undefined ? undefined : await loadMachineModule(flags.machine);
    // Restore default signal handling: a handler could never run while the user's state machine is in an infinite loop.
    if (machineModule !== undefined) this.releaseSignals();
    const options = {
      nodes: flags.nodes ?? DEFAULT_NODES,
      durationMs: flags.duration ?? DEFAULT_DURATION_MS,
      machineFile: flags.machine,
      loadMachine: machineModule?.load,
      ...(flags.faults === undefined ? {} : { faults: parseFaultNumbers(flags.faults) }),
    };
    if (recordingFile !== undefined) {
      const { recordSeed } = await import('../cli/trials/record-seed.ts');
      // This run only records. The same seed runs again below to produce the report.
      await recordSeed(recordingFile, { seed: firstSeed, ...options });
      this.note(`To watch it: ${suggest('top', [{ replay: recordingFile }])}`);
    }
    const jobs = Math.min(flags.jobs ?? availableParallelism(), lastSeed - firstSeed + 1);
    const failedReports: SeedReport[] = [];
    const commandCounts: CommandCounts[] = [];
    // `answered` counts requests. The rest count seeds: `undecided` if the linearizability check was inconclusive,
    // `stuck` if no leader could be elected, `skipped` if `raft recover` could not be tested.
    const totals = { seeds: lastSeed - firstSeed + 1, answered: 0, undecided: 0, stuck: 0, skipped: 0 };
    await this.#runSeedsWithProgress({ from: firstSeed, to: lastSeed, jobs, ...options }, async (report, bar) => {
      totals.answered += report.answered;
      if (report.linearizable === null && report.violation === null) totals.undecided++;
      if (report.commands !== undefined) commandCounts.push(report.commands);
      if (report.needsRecovery) totals.stuck++;
      if (report.disaster === 'skipped') totals.skipped++;
      if (this.jsonEnabled()) await this.writeJson(report);
      if (report.violation === null) return;
      failedReports.push(report);
      bar.hideForOutput();
      this.print(renderSeedFailure(report, options));
    });
    this.print(renderSimulationSummary({ ...totals, failed: failedReports.length }, options));
    if (failedReports.length === 0) {
      if (machineModule !== undefined)
        this.print(markStrings([formatMachineSummary(machineModule), renderCommandCounts(commandCounts)], paragraph));
      return;
    }
    const hasSafetyViolation = failedReports.some(({ violation }) => violation?.kind === 'safety');
    this.exit(VIOLATION_EXIT_CODE[hasSafetyViolation ? 'safety' : 'liveness']);
  }

  /** With `--json` there is no progress bar, because the output has one line per finished seed. */
  async #runSeedsWithProgress(
    request: SeedsRequest,
    onReport: (report: SeedReport, bar: LiveBar) => Promise<void>,
  ): Promise<void> {
    const seedProgress = new SeedProgress(request);
    const getProgress = () => (this.jsonEnabled() ? undefined : seedProgress.getProgress());
    await withPollingProgressBar(
      'Simulating',
      { getProgress, describeRate: seedProgress.describeRate },
      async (bar) => {
        this.exitOnSignal(() => {
          bar.clear();
          if (!this.jsonEnabled()) this.note(`Interrupted: ${seedProgress.describeInterruption()}`);
        });
        try {
          for await (const report of runSeeds(request)) {
            seedProgress.add(report);
            await onReport(report, bar);
          }
        } catch (thrown) {
          const error = toRaftError(thrown);
          throw error.code === 'usage' ? error : addSuggestions(error, [seedProgress.describeInterruption()]);
        }
      },
    );
  }
}

/** Parses `--faults` into the numbers of the seed's faults to apply: `3,8`, `2..5` or `none`. */
function parseFaultNumbers(text: string): readonly number[] {
  if (text === 'none') return [];
  return text.split(',').flatMap((range) => {
    const [first, last] = parseRange(range, { min: 1, max: SEEDS_MAX });
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}
