import type { ClusterOverview } from '../health/overview.ts';
import { HISTORY_SECONDS } from '../monitor/timeline/cells.ts';

type History = ClusterOverview['history'];
type Series = (number | null)[];

/** A poll's last minute, as a view of series that all polls share. A copy for each poll would double a replay's memory. */
export class SharedHistory implements History {
  readonly #writes: Series;
  readonly #commits: Series;
  readonly #writesEnd: number;
  readonly #commitsEnd: number;

  /** `previous` must be the latest history of its recording, because this appends to its series. */
  constructor(previous: History, added: History, elapsedSeconds: number) {
    this.#writes = #writes in previous ? previous.#writes : [...previous.writesPerSecond];
    this.#commits = #commits in previous ? previous.#commits : [...previous.commitP99Ms];
    this.#writesEnd = appendSeconds(this.#writes, added.writesPerSecond, elapsedSeconds);
    this.#commitsEnd = appendSeconds(this.#commits, added.commitP99Ms, elapsedSeconds);
  }

  get writesPerSecond(): Series {
    return this.#writes.slice(Math.max(0, this.#writesEnd - HISTORY_SECONDS), this.#writesEnd);
  }

  get commitP99Ms(): Series {
    return this.#commits.slice(Math.max(0, this.#commitsEnd - HISTORY_SECONDS), this.#commitsEnd);
  }

  toJSON(): History {
    return { writesPerSecond: this.writesPerSecond, commitP99Ms: this.commitP99Ms };
  }
}

/** Seconds without a value become null. Returns the new length. */
function appendSeconds(series: Series, values: Readonly<Series>, elapsedSeconds: number): number {
  const gap = Array.from({ length: elapsedSeconds - values.length }, () => null);
  return series.push(...gap, ...values.slice(-HISTORY_SECONDS));
}
