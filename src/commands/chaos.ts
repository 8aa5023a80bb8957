import { resolve } from 'node:path';
import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { Recorder, recordingFileFlag } from '../cli/cluster/recording.ts';
import { dirFlags, integerFlag, secondsFlag } from '../cli/flags/flags.ts';
import { createMachineFlag, loadMachine } from '../cli/flags/machine-flag.ts';
import { STDIO_PATH } from '../cli/flags/parse-values.ts';
import { LiveArea } from '../cli/io/live-area.ts';
import { writeNewFile } from '../cli/io/new-file.ts';
import { hanging, printWarning } from '../cli/io/paragraph.ts';
import { getSignalExitCode } from '../cli/io/signals.ts';
import { canRedraw } from '../cli/io/terminal.ts';
import { createChaosActions, explainInconclusive, renderChaosSummary } from '../cli/trials/chaos-report.ts';
import { withScratchCluster } from '../cli/trials/scratch-cluster.ts';
import { VIOLATION_EXIT_CODE } from '../cli/trials/simulation-report.ts';
import { requirePresent } from '../lib/assert.ts';
import { createUsageError, getExitCode, toRaftError } from '../lib/errors.ts';
import { checkDestination } from '../lib/sys/check-path.ts';
import { requireSignals } from '../lib/sys/platform/signals.ts';
import { formatJsonLine } from '../lib/text/json-line.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { requireCluster } from '../operate/local/cluster-file.ts';
import type { Cluster } from '../operate/local/cluster-format.ts';
import { watchCluster } from '../operate/monitor/watch-cluster.ts';
import { type InjectedFault, withFaultEvents } from '../operate/recording/with-faults.ts';
import { toTargetCluster } from '../operate/target-cluster.ts';
import { describeMachine, describeMismatch, WrongMachineError } from '../raft/model/machine-name.ts';
import { type ChaosReport, ChaosRun } from '../testing/chaos/chaos.ts';
import { requireHealthyCluster } from '../testing/chaos/healthy-cluster.ts';
import { MachineWorkload } from '../testing/chaos/machine-workload.ts';

const DEFAULT_DURATION_MS = 60_000;
const DEFAULT_LOCK_CLIENTS = 4;
const PROGRESS_REFRESH_MS = 500;

/** Polling interval for `--record`. It is short because most faults are brief. */
const RECORDING_INTERVAL_MS = 500;

export class ChaosCommand extends BaseCommand {
  static override summary = 'Inject random faults into a local cluster while clients read and write.';

  static override description =
    prose`Kills, pauses and demotes nodes, and disrupts the network. Then it undoes the faults, and checks that no
acknowledged write was lost, that the client history is linearizable, and that lock holders never overlapped. The exit
code is 4 if a check fails, 5 if a node exits unexpectedly or the cluster does not recover, and 3 if the run is
inconclusive. Press Ctrl-C to skip to the checks.

Test keys start with chaos/, and are deleted if all checks pass. A state machine built with defineMachine gets random
commands instead, and is checked against a replay of the log. That test runs in an empty, temporary cluster of the same
size, so your state stays as it is.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --duration 300 --history history.ndjson',
  ];

  static override flags = {
    duration: secondsFlag({
      char: 'd',
      description: `How long to inject faults. Default: ${DEFAULT_DURATION_MS / 1_000}.`,
    }),
    'lock-clients': integerFlag({
      min: 0,
      max: 1_000,
      description: `Number of clients that compete for one lock. Default: ${DEFAULT_LOCK_CLIENTS}.`,
      helpValue: 'N',
    }),
    history: Flags.custom<string>({
      description: 'Write every client request and its result to a new file, one JSON object per line.',
      helpValue: 'FILE',
      parse: async (text) => parseHistoryPath(text),
    })(),
    record: recordingFileFlag({ description: 'Record the run in a new file, for raft top --replay.' }),
    machine: createMachineFlag('Your state machine file. Default: the one that the cluster was started with.'),
    ...dirFlags,
  };

  readonly #stopController = new AbortController();

  async run(): Promise<void> {
    const { flags } = await this.parse(ChaosCommand);
    requireSignals('To pause nodes, raft chaos');
    const cluster = await requireHealthyCluster(await requireCluster(flags.dir));
    const machineFile = flags.machine === undefined ? cluster.machineFile : resolve(flags.machine);
    const type = await loadClusterType(cluster, flags.machine);
    if (type.definition !== undefined && flags['lock-clients'])
      throw createUsageError('--lock-clients needs the key-value store.');
    let signalExitCode = 0;
    this.setSignalHandler((name) => {
      signalExitCode = getSignalExitCode(name);
      this.#stopController.abort();
    });
    this.continueWithoutOutput();
    const testScratch = async (scratch: Cluster) => {
      this.overrideClusterFlags({ dir: scratch.dir });
      for (const text of type.warnings ?? []) printWarning(text);
      this.note(`Testing the machine in a temporary cluster: ${scratch.dir}`);
      return await this.#test(scratch, await MachineWorkload.create(scratch, type), flags);
    };
    const { violation, isInconclusive, recordingError } = await (type.definition === undefined
      ? this.#test(cluster, undefined, flags)
      : withScratchCluster({ ...cluster, machineFile }, this.#stopController.signal, testScratch)
    ).catch((error: unknown) =>
      error === this.#stopController.signal.reason ? this.exit(signalExitCode) : Promise.reject(error),
    );
    if (violation !== null) this.exit(VIOLATION_EXIT_CODE[violation.kind]);
    if (recordingError !== undefined) throw recordingError;
    if (isInconclusive) this.exit(getExitCode('answered-no'));
  }

  async #test(
    cluster: Cluster,
    workload: MachineWorkload | undefined,
    flags: InferredFlags<typeof ChaosCommand.flags>,
  ) {
    const durationMs = flags.duration ?? DEFAULT_DURATION_MS;
    const stopController = this.#stopController;
    const recorder = new Recorder({ record: flags.record }, RECORDING_INTERVAL_MS);
    const faults: InjectedFault[] = [];
    const statusArea = process.stderr.isTTY && !this.jsonEnabled() ? new LiveArea(process.stderr) : undefined;
    const chaosRun = new ChaosRun({
      cluster,
      durationMs,
      machine: workload,
      lockClientCount: workload === undefined ? (flags['lock-clients'] ?? DEFAULT_LOCK_CLIENTS) : 0,
      stopSignal: stopController.signal,
      actions: await createChaosActions(cluster),
      log: (description) => {
        faults.push({ atMs: Date.now(), description });
        const atMs = Math.round(chaosRun.getProgress().elapsedMs);
        statusArea?.clear();
        this.printResult({ atMs, fault: description }, () =>
          hanging(10, `${(atMs / 1_000).toFixed(1).padStart(6)} s  ${description}`),
        );
      },
    });
    const statusTimer = setInterval(() => {
      const { elapsedMs, answered } = chaosRun.getProgress();
      const secondsLeft = Math.ceil((durationMs - elapsedMs) / 1_000);
      const statusText =
        stopController.signal.aborted || secondsLeft <= 0
          ? 'repairing and checking the cluster'
          : `${secondsLeft} s left`;
      if (canRedraw()) statusArea?.show([`${answered.toLocaleString('en')} requests answered, ${statusText}`]);
    }, PROGRESS_REFRESH_MS);
    const runChaos = () =>
      chaosRun.run().finally(() => {
        clearInterval(statusTimer);
        statusArea?.clear();
      });
    const recordingStopController = new AbortController();
    // For `--record`: saves a series of overviews (the state of all nodes at one time), with the faults as events.
    const recordOverviews = async () => {
      const overviews = watchCluster({
        ...toTargetCluster(cluster),
        intervalMs: RECORDING_INTERVAL_MS,
        signal: recordingStopController.signal,
      });
      for await (const overview of overviews) recorder.add(withFaultEvents(overview, faults));
    };
    const recording = flags.record === undefined ? undefined : recorder.recordWhile(recordOverviews);
    // Report a recording error only at the end, so that the run can always undo its faults first.
    const recordingErrorPromise = recording?.then(() => undefined, toRaftError);
    const report = await (flags.history === undefined
      ? runChaos()
      : runAndWriteHistory(flags.history, workload?.sent ?? chaosRun.history.operations, runChaos)
    ).finally(() => recordingStopController.abort());
    this.printResult(report, () => renderChaosSummary(report, this.advise));
    const recordingError = await recordingErrorPromise;
    if (recordingError === undefined && flags.record !== undefined) this.note(recorder.renderSummary());
    return { violation: report.violation, isInconclusive: explainInconclusive(report) !== undefined, recordingError };
  }
}

async function loadClusterType(cluster: Cluster, file = cluster.machineFile) {
  if (file === undefined && cluster.machine !== 'kv')
    throw createUsageError(`Chaos needs the file of ${describeMachine(cluster.machine)}: add --machine FILE.`);
  const type = await loadMachine(file ?? 'kv');
  if (type.name !== cluster.machine)
    throw new WrongMachineError(`The cluster runs ${describeMismatch(cluster.machine, type.name)}.`);
  return type;
}

function parseHistoryPath(text: string): string {
  if (text !== STDIO_PATH) return checkDestination(text);
  throw createUsageError('--history needs a file, because the report goes to standard output.', [
    suggest('chaos', [{ history: 'history.ndjson' }]),
  ]);
}

/** Runs the test, then writes the client history to `file`. Creates the file first, so that a bad path fails early. */
async function runAndWriteHistory(
  file: string,
  operations: readonly object[],
  runChaos: () => Promise<ChaosReport>,
): Promise<ChaosReport> {
  let report: ChaosReport | undefined;
  const generateLines = async function* () {
    report = await runChaos();
    for (const operation of operations) yield formatJsonLine(operation);
  };
  await writeNewFile(file, generateLines());
  return requirePresent(report, 'the report of a run that has ended');
}
