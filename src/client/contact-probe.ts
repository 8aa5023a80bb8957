import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import type { FetchReport } from './link.ts';
import { isUnanswered, type ServerReport } from './survey.ts';

/** Finds out whether any server answers at all. If none does, a late request has no better place to go. */
export class ContactProbe {
  readonly #fetchReport: FetchReport;
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #isWaiting = false;
  #requests: AbortController | undefined;

  constructor(fetchReport: FetchReport) {
    this.#fetchReport = fetchReport;
  }

  /** Whether all servers were asked, and none has answered since `sinceMs`. */
  isSilentSince(sinceMs: number): boolean {
    return this.#isWaiting && this.#answeredAtMs < sinceMs;
  }

  /** Takes the reports of a short survey. If it had no answer, asks again, with time for a slow connection. */
  async followUp(reports: readonly ServerReport[]): Promise<void> {
    if (!isUnanswered(reports)) return this.#recordAnswer();
    this.#isWaiting = true;
    // Earlier requests stay, as their connections may be slow. They may also be dead, so they do not replace this one.
    this.#requests ??= new AbortController();
    const { signal } = this.#requests;
    const ask = async ({ server }: ServerReport) => {
      if ((await this.#fetchReport(server, CLIENT_TIMEOUT_MS, signal)).type !== 'silent') this.#recordAnswer();
    };
    await Promise.all(reports.map(ask));
  }

  stop(): void {
    this.#requests?.abort();
    this.#requests = undefined;
    this.#isWaiting = false;
  }

  #recordAnswer(): void {
    this.#answeredAtMs = performance.now();
    this.#isWaiting = false;
  }
}
