import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../cli/base-command.ts';
import { Recorder, recordingFileFlag, writeRecordingPage } from '../cli/cluster/recording.ts';
import { rewriteSuggestions } from '../cli/cluster/status-report.ts';
import { secondsFlag, serverFlags } from '../cli/flags/flags.ts';
import { paragraph } from '../cli/io/paragraph.ts';
import { getSignalExitCode } from '../cli/io/signals.ts';
import { canUseFullScreen } from '../cli/io/terminal.ts';
import { createLocalNodeFiles } from '../cli/node/local-node-files.ts';
import type { TopExit } from '../cli/tui/top/run-top.ts';
import { createLightClient } from '../client/http-client.ts';
import { etcdFlags, findAnyCluster } from '../foreign/live.ts';
import { createUsageError, type RaftErrorCode } from '../lib/errors.ts';
import { findVerdictError } from '../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../operate/health/overview.ts';
import { holdFileWarnings } from '../operate/local/file-warnings.ts';
import { createRemoteActions, createTopActions } from '../operate/local/node-actions.ts';
import { type WatchClusterOptions, watchCluster } from '../operate/monitor/watch-cluster.ts';
import { readRecording } from '../operate/recording/read-recording.ts';

const DEFAULT_INTERVAL_MS = 1_000;

const NON_TTY_COLUMNS = 100;

export class Top extends BaseCommand {
  static override summary = "Watch a cluster's health, nodes and problems in real time.";

  static override description =
    prose`Shows whether writes are accepted, how many more nodes can fail, which node is the leader, and which nodes are
behind or slow. It also works with etcd. In a terminal it uses the full screen: press ? for help and q to quit.
Otherwise it prints the status once, and exits with the same code as raft status. With --json, it instead prints one object per interval until Ctrl-C, even in a
terminal. --record and --html save the session, with or without a terminal. A recording contains node names and
addresses, but no keys or values.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --once',
    '<%= config.bin %> <%= command.id %> --server http://127.0.0.1:7600 --json',
    '<%= config.bin %> <%= command.id %> --record monday.ndjson',
    '<%= config.bin %> <%= command.id %> --replay monday.ndjson --html monday.html',
  ];

  static override flags = {
    once: Flags.boolean({ description: 'Print the status once and exit.' }),
    interval: secondsFlag({ description: `Seconds between refreshes. Default: ${DEFAULT_INTERVAL_MS / 1000}.` }),
    'read-only': Flags.boolean({
      description: 'Disable the keys that stop, start or kill a node, or transfer leadership.',
    }),
    record: recordingFileFlag({ description: 'Record the session to a new file until Ctrl-C.' }),
    replay: recordingFileFlag({
      isInput: true,
      description: 'Play a recording, or the output of --json, instead of watching a cluster.',
    }),
    html: recordingFileFlag({
      description: 'Write an HTML report of the session, or of the file given with --replay.',
    }),
    ...serverFlags,
    ...etcdFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Top);
    checkFlagConflicts(flags);
    if (flags.replay !== undefined) return this.#replay(flags.replay, flags.html);
    const targetCluster = await findAnyCluster(flags);
    const intervalMs = flags.interval ?? DEFAULT_INTERVAL_MS;
    const { record, html } = flags;
    const isRecording = record !== undefined || html !== undefined;
    const recorder = new Recorder({ record, html }, intervalMs);
    const stopController = new AbortController();
    // A signal is the normal way to finish a recording, so stop cleanly.
    if (isRecording) this.setSignalHandler(() => stopController.abort());
    // An overview is the state of all nodes at one time, and the problems found in it.
    const overviews = this.#watchAndRecord({ ...targetCluster, signal: stopController.signal, intervalMs }, recorder);
    let exitReason = 'quit' as TopExit;
    let verdictError: RaftErrorCode | undefined;
    try {
      await recorder.recordWhile(async () => {
        if (canUseFullScreen() && !this.jsonEnabled() && !flags.once) {
          // Imported lazily, because Ink is slow to load.
          const { runTop } = await import('../cli/tui/top/run-top.ts');
          const { localCluster, foreignPoller, servers, credentials, clusterId, choice } = targetCluster;
          const allActions = localCluster ? createTopActions(localCluster) : createRemoteActions(targetCluster);
          const actions = foreignPoller || flags['read-only'] ? undefined : allActions;
          const nodeFiles = localCluster && createLocalNodeFiles(localCluster);
          const serverFlags = foreignPoller ? undefined : { server: servers, tls: flags.tls };
          const createClient = (urls: readonly string[]) =>
            createLightClient({ servers: urls, credentials, clusterId }, choice);
          using _warnings = holdFileWarnings();
          exitReason = await runTop({ samples: overviews, intervalMs, actions, nodeFiles, serverFlags, createClient });
        } else if (isRecording && !this.jsonEnabled()) {
          this.note('Recording until Ctrl-C.');
          // Consuming the generator does the recording.
          for await (const _ of overviews);
        } else verdictError = await this.#printOverviews(overviews, flags.once);
        stopController.abort();
      });
    } finally {
      stopController.abort();
    }
    if (isRecording) this.note(recorder.renderSummary());
    else if (exitReason === 'interrupted') this.exit(getSignalExitCode('SIGINT'));
    this.exitIfFailed(verdictError);
  }

  /** Prints the first overview, and returns its verdict. With `--json` and without `--once`, prints every overview. */
  async #printOverviews(
    overviews: AsyncIterable<ClusterOverview>,
    isOnce: boolean,
  ): Promise<RaftErrorCode | undefined> {
    const { formatTopText } = await import('../cli/tui/top/top-text.ts');
    for await (const overview of overviews) {
      await this.writeResult(overview, () =>
        formatTopText(overview, { columns: process.stdout.columns || NON_TTY_COLUMNS }),
      );
      if (isOnce || !this.jsonEnabled()) return findVerdictError(overview);
    }
    return undefined;
  }

  async *#watchAndRecord(options: WatchClusterOptions, recorder: Recorder): AsyncGenerator<ClusterOverview> {
    for await (const overview of watchCluster(options)) {
      recorder.add(overview);
      yield rewriteSuggestions(overview, this.completeSuggestion);
    }
  }

  async #replay(file: string, htmlFile: string | undefined): Promise<void> {
    const recording = await readRecording(file);
    this.note(recording.damageWarning);
    if (htmlFile !== undefined) {
      await writeRecordingPage(htmlFile, recording);
      return this.printResult({ html: htmlFile }, () => paragraph(`Wrote ${htmlFile}. Open it in a browser.`));
    }
    if (canUseFullScreen() && !this.jsonEnabled()) {
      const { playRecording } = await import('../cli/tui/top/recording-player.ts');
      if ((await playRecording(recording)) === 'interrupted') this.exit(getSignalExitCode('SIGINT'));
      return;
    }
    const { formatTopText } = await import('../cli/tui/top/top-text.ts');
    for (const overview of recording.overviews)
      await this.writeResult(
        overview,
        () => `${formatTopText(overview, { columns: process.stdout.columns || NON_TTY_COLUMNS })}\n`,
      );
  }
}

const CLUSTER_FLAGS = Object.keys({ ...serverFlags, ...etcdFlags });
const LIVE_ONLY_FLAGS = ['record', 'once', 'interval', 'read-only', ...CLUSTER_FLAGS];

function checkFlagConflicts(flags: Readonly<Record<string, unknown>>): void {
  const liveFlag = LIVE_ONLY_FLAGS.find((name) => flags[name] !== undefined);
  if (flags.replay !== undefined && liveFlag !== undefined)
    throw createUsageError(`--replay plays a file, so --${liveFlag} has no effect.`);
  const recordingFlag = ['record', 'html'].find((name) => flags[name] !== undefined);
  if (flags.once === true && recordingFlag !== undefined)
    throw createUsageError(`--${recordingFlag} records until Ctrl-C, so it cannot be used with --once.`);
}
