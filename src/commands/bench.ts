import { BaseCommand, prose } from '../cli/base-command.ts';
import { findCluster, withClient } from '../cli/cluster/find-cluster.ts';
import { countFlag, integerFlag, secondsFlag, serverFlags, sizeFlag } from '../cli/flags/flags.ts';
import { withPollingProgressBar } from '../cli/io/progress-bar.ts';
import { BenchmarkProgress, describeLeaderLoss, renderBenchmarkResult } from '../cli/trials/benchmark-report.ts';
import type { RaftClient } from '../client/client-types.ts';
import { requireMachine } from '../client/require-machine.ts';
import { createUsageError } from '../lib/errors.ts';
import { COMMAND_BYTES_MAX } from '../lib/limits.ts';
import { isLoopbackUrl } from '../lib/node-url.ts';
import { escapeLineBreaks } from '../lib/text/terminal-escape.ts';
import { LIMIT_MEASUREMENT_MS, measureSingleConnectionLimit, runBenchmark } from '../testing/bench/benchmark.ts';
import { LeaderTracker } from '../testing/bench/leader-tracker.ts';

const DEFAULT_CONNECTIONS = 64;
const DEFAULT_DURATION_MS = 10_000;
const DEFAULT_VALUE_BYTES = 128;
const DEFAULT_KEY_COUNT = 10_000;
const LEADER_TIMEOUT_MS = 2_000;

export class Bench extends BaseCommand {
  static override summary = 'Measure the throughput and latency of a cluster.';

  static override description =
    prose`Sends all requests to the leader. If it is on another host, pass its address with --server. After a failover,
continues with the new leader, and reports the failed requests and the longest gap. The keys bench/0,
bench/1 and so on stay in the store. With --rate, latency includes the wait for a free connection.
After --duration, a short second run may measure the maximum for one connection.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --connections 1 --duration 5',
    '<%= config.bin %> <%= command.id %> --reads 90 --rate 1000 --json',
  ];

  static override flags = {
    connections: countFlag({
      char: 'c',
      description: `Number of concurrent requests. Default: ${DEFAULT_CONNECTIONS}.`,
      max: 1_000,
    }),
    duration: secondsFlag({ char: 'd', description: `How long to run. Default: ${DEFAULT_DURATION_MS / 1000}.` }),
    keys: countFlag({ description: `Number of keys. Default: ${DEFAULT_KEY_COUNT}.`, max: 1e9 }),
    rate: countFlag({ description: 'Requests per second. Default: as many as possible.', max: 1e6 }),
    reads: integerFlag({
      description: 'Percentage of requests that are linearizable reads. Default: 0.',
      helpValue: 'PERCENT',
      min: 0,
      max: 100,
    }),
    size: sizeFlag({
      description: `Value size, in bytes or with a unit (16k = 16KiB = 16384; 16KB = 16000). Default: ${DEFAULT_VALUE_BYTES}.`,
      min: 0,
      max: COMMAND_BYTES_MAX / 2,
    }),
    ...serverFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Bench);
    const { credentials } = await findCluster(flags);
    const { url, leaderName, status, isDetour = false } = await withClient(flags, (client) => this.#findTarget(client));
    // A port-forward on this host may lead to production too.
    if (flags.server === undefined && (isDetour || !isLoopbackUrl(url)))
      throw createUsageError(`The leader is on another host. To measure it, add --server ${url}`);
    requireMachine('kv', status.machine);
    if (isDetour) this.note(`The leader's own address is out of reach, so this measures the path through ${url}.`);
    const settings = {
      url,
      connections: flags.connections ?? DEFAULT_CONNECTIONS,
      durationMs: flags.duration ?? DEFAULT_DURATION_MS,
      valueBytes: flags.size ?? DEFAULT_VALUE_BYTES,
      keys: flags.keys ?? DEFAULT_KEY_COUNT,
      readShare: (flags.reads ?? 0) / 100,
      ratePerSecond: flags.rate,
    };
    const options = { ...settings, credentials };
    const tracker = new LeaderTracker({ url, status, givenUrls: flags.server, isDetour });
    const mainProgress = new BenchmarkProgress(options.durationMs);
    const result = await this.#runWithProgress('Measuring', mainProgress, mainProgress, () =>
      runBenchmark(options, mainProgress.recordResponse, tracker),
    );
    const leaderLossWarning = describeLeaderLoss(result, tracker.remoteLeaderUrl);
    if (tracker.url !== url)
      this.note(`The load moved to ${escapeLineBreaks(tracker.status.name) || tracker.url} during the run.`);
    this.note(leaderLossWarning);
    // A short second run measures the best throughput of one connection (`optimum` in JSON).
    const singleConnectionProgress = new BenchmarkProgress(LIMIT_MEASUREMENT_MS);
    // Beside a chosen rate, a maximum would only confuse a reader.
    const wantsLimit = flags.rate === undefined || this.jsonEnabled();
    const singleConnectionLimit =
      wantsLimit && leaderLossWarning === undefined && !isDetour && tracker.status.role === 'leader'
        ? await this.#runWithProgress('Measuring one connection', singleConnectionProgress, mainProgress, () =>
            measureSingleConnectionLimit({ ...options, url: tracker.url }, singleConnectionProgress.recordResponse),
          )
        : null;
    this.printResult({ leader: leaderName, ...settings, ...result, optimum: singleConnectionLimit }, () =>
      renderBenchmarkResult(options, result, singleConnectionLimit),
    );
  }

  /** Chooses the leader's own address, or else a given one that answers. */
  async #findTarget(client: RaftClient) {
    const { url, name: leaderName } = await client.leader();
    try {
      return { url, leaderName, status: await client.status(url, { timeoutMs: LEADER_TIMEOUT_MS }) };
    } catch (error) {
      const report = (await client.statusAll()).find((each) => each.type === 'status');
      if (report === undefined) throw error;
      return { url: report.server, leaderName, status: report.status, isDetour: true };
    }
  }

  /** Runs `work` with a progress bar. On a signal, reports how far the main benchmark got, and exits. */
  #runWithProgress<T>(
    label: string,
    barProgress: BenchmarkProgress,
    mainProgress: BenchmarkProgress,
    work: () => Promise<T>,
  ): Promise<T> {
    return withPollingProgressBar(label, barProgress, (bar) => {
      this.exitOnSignal(() => {
        bar.clear();
        this.note(mainProgress.describeInterruption());
      });
      return work();
    });
  }
}
