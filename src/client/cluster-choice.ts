// Pins a client to the cluster that wins the vote of its addresses, and keeps checking a provisional choice. The rule
// is in docs/reference/http.md.

import { setTimeout as delay } from 'node:timers/promises';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { type Candidate, findAnswers, findCandidate, reviewChoice } from './cluster-vote.ts';
import { fetchServerReport, rejectOtherCluster, type ServerReport } from './survey.ts';
import { ContestedClusterError, UnconfirmedClusterError } from './transport/other-cluster-error.ts';

/** How long silent addresses are waited for: longer than a pause of two seconds, shorter than the default timeout. */
const SILENCE_MS = 3_000;

/** After a longer gap between surveys, the wait starts again: the addresses may have been up in between. */
const SURVEY_GAP_MS_MAX = 1_000;

const RECHECK_PAUSE_MS = 500;
const RECHECK_TIMEOUT_MS = 1_000;

interface ChoiceOptions {
  readonly servers: readonly string[];
  readonly clusterId?: string | undefined;
  readonly credentials?: Credentials | undefined;
  readonly serverTimeoutMs?: number | undefined;
}

export class ClusterChoice extends ExpectedCluster {
  readonly #options: ChoiceOptions;
  readonly #warn: ((message: string) => void) | undefined;
  readonly #closeController = new AbortController();
  /** The span of the latest run of surveys in which a cluster answered but was not chosen. */
  #wait: { readonly fromMs: number; readonly toMs: number; readonly support: Candidate['support'] } | undefined;
  #provisionalServer: string | undefined;
  #contestedError: ContestedClusterError | undefined;

  /**
   * `warn` announces a provisional choice. Without it, a leader alone is never enough. That suits a node that joins,
   * because it cannot take its choice back.
   */
  constructor(options: ChoiceOptions, warn?: (message: string) => void) {
    super(options.clusterId);
    this.#options = options;
    this.#warn = warn;
  }

  /** Whether a cluster will be chosen if the other addresses stay silent. */
  get isWaiting(): boolean {
    return this.id === undefined && this.#wait?.support === 'others-silent';
  }

  /** A server that answered, if the choice was provisional. Most of the others did not. */
  get provisionalServer(): string | undefined {
    return this.#provisionalServer;
  }

  /** Runs a survey, and chooses a cluster if it can. Returns no status until then, so that nothing acts on a stray node. */
  async survey(fetchReports: () => Promise<readonly ServerReport[]>): Promise<readonly ServerReport[]> {
    this.throwIfContested();
    const startedAtMs = performance.now();
    const reports = await fetchReports();
    this.throwIfContested();
    if (this.id === undefined) this.#choose(reports, startedAtMs);
    return this.rejectOthers(reports).map((report) =>
      report.type === 'status' && this.id === undefined
        ? { server: report.server, type: 'no-status', error: new UnconfirmedClusterError(report.server) }
        : report,
    );
  }

  /** Returns `reports`, with an error for each node of another cluster. Chooses only a cluster with half of the votes. */
  rejectOthers(reports: readonly ServerReport[]): readonly ServerReport[] {
    const candidate = findCandidate(this.#options.servers, reports);
    if (candidate?.support === 'half') this.pin(candidate.id);
    return reports.map((report) => rejectOtherCluster(report, this.id ?? candidate?.id));
  }

  /** Throws `configuration`, for good, once another cluster has contested a provisional choice. */
  throwIfContested(): void {
    if (this.#contestedError !== undefined) throw this.#contestedError;
  }

  close(): void {
    this.#closeController.abort();
  }

  #choose(reports: readonly ServerReport[], startedAtMs: number): void {
    const candidate = findCandidate(this.#options.servers, reports);
    const previous = this.#wait;
    const fromMs = previous && startedAtMs - previous.toMs <= SURVEY_GAP_MS_MAX ? previous.fromMs : startedAtMs;
    const toMs = performance.now();
    this.#wait = candidate && { fromMs, toMs, support: candidate.support };
    if (candidate === undefined) return;
    const { id, support } = candidate;
    const isAlone = support === 'others-down' || (support === 'others-silent' && toMs - fromMs >= SILENCE_MS);
    if (support === 'half' || support === 'aliases' || (isAlone && this.#warn !== undefined)) this.pin(id);
    if (this.id === undefined || support === 'half' || this.#warn === undefined) return;
    const answers = reports.filter((report) => report.type === 'status' && report.status.clusterId === id);
    const servers = answers.map(({ server }) => server);
    const others = this.#options.servers.filter((server) => !servers.includes(server));
    this.#provisionalServer = servers[0];
    this.#warn(
      `Using cluster ${id} at ${servers.join(', ')} provisionally: it does not answer at ${others.join(', ')}. Remove any outdated addresses.`,
    );
    void this.#recheck(id, answers);
  }

  /** Asks all addresses until the choice is confirmed or contested. An address keeps its last answer while it is down. */
  async #recheck(id: string, answers: readonly ServerReport[]): Promise<void> {
    const { servers, credentials, serverTimeoutMs = 0 } = this.#options;
    const { signal } = this.#closeController;
    const timeoutMs = Math.min(Math.max(RECHECK_TIMEOUT_MS, serverTimeoutMs), CLIENT_TIMEOUT_MS);
    const periodMs = timeoutMs + RECHECK_PAUSE_MS;
    // These agents expect no cluster, so they return the status of any. They keep no connection open.
    const agents = new HttpAgents({}, credentials);
    const latest = new Map(answers.map((report) => [report.server, report]));
    for (let pauseMs = RECHECK_PAUSE_MS; ; ) {
      // The pause is unreferenced, so a process with no other work exits here.
      await delay(pauseMs, undefined, { signal, ref: false }).catch(() => {});
      if (signal.aborted) return;
      const startedAtMs = performance.now();
      const fetchReport = (server: string) => fetchServerReport(agents, server, timeoutMs, signal);
      for (const report of await Promise.all(servers.map(fetchReport)))
        if (report.type === 'status') latest.set(report.server, report);
      const review = reviewChoice(id, servers, [...latest.values()]);
      if (review.type === 'contested')
        this.#contestedError = new ContestedClusterError(findAnswers(id, answers), review.rival);
      if (review.type !== 'provisional') return;
      // A request in flight keeps the process alive. Slow rounds start on a common beat, so all clients pause together.
      const nowMs = performance.now();
      pauseMs = nowMs - startedAtMs < RECHECK_PAUSE_MS ? RECHECK_PAUSE_MS : periodMs - (nowMs % periodMs);
    }
  }
}
