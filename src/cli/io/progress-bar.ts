import { formatBytes } from '../../lib/text/format.ts';
import { canRedraw } from './terminal.ts';

/** The bar appears only after this delay, so that short tasks show none. */
const APPEAR_DELAY_MS = 400;

const REDRAW_INTERVAL_MS = 100;

const BAR_WIDTH = 24;

const CLEAR_LINE = '\r\u001b[K';

export interface BarProgress {
  /** The amount of finished work, in the caller's unit, such as bytes or lines. */
  readonly done: number;
  /** Undefined if the total is unknown. */
  readonly total: number | undefined;
  /** When the work started, by `performance.now()`. Defaults to the time at which the bar was created. */
  readonly workStartedMs?: number | undefined;
}

/** Describes the speed of the work, such as `500 MiB/s`. */
export type DescribeRate = (perSecond: number, progress: BarProgress) => string;

/** Draws a bar on stderr if `canRedraw`. Call `clear` before printing; the next update redraws the bar. */
export class ProgressBar {
  readonly #label: string;
  readonly #describeRate: DescribeRate;
  readonly #createdAtMs = performance.now();
  #lastDrawnAtMs = 0;
  #isDrawn = false;

  constructor(label: string, describeRate: DescribeRate) {
    this.#label = label;
    this.#describeRate = describeRate;
  }

  readonly update = (done: number, total: number): void => {
    if (performance.now() - this.#lastDrawnAtMs >= REDRAW_INTERVAL_MS) this.draw({ done, total });
  };

  draw(progress: BarProgress): void {
    const nowMs = performance.now();
    if (nowMs - this.#createdAtMs < APPEAR_DELAY_MS) return;
    this.#lastDrawnAtMs = nowMs;
    this.#isDrawn = canRedraw();
    if (!this.#isDrawn) return;
    const elapsedMs = nowMs - (progress.workStartedMs ?? this.#createdAtMs);
    const line = formatProgressLine(this.#label, { ...progress, elapsedMs }, this.#describeRate);
    process.stderr.write(`${CLEAR_LINE}${line.slice(0, (process.stderr.columns || 80) - 1)}`);
  }

  clear(): void {
    if (this.#isDrawn) process.stderr.write(CLEAR_LINE);
    this.#isDrawn = false;
  }
}

export interface ProgressSource {
  /** Returns undefined if no bar should be drawn. */
  readonly getProgress: () => BarProgress | undefined;
  readonly describeRate: DescribeRate;
}

export interface LiveBar {
  /** Erases the bar. Call it before exiting on a signal. */
  clear(): void;
  /** Erases the bar so that lines can be printed. The bar is redrawn below them. */
  hideForOutput(): void;
}

/** Shows a bar while `work` runs. The bar polls the progress on a timer, so it also updates while `work` waits. */
export async function withPollingProgressBar<T>(
  label: string,
  { getProgress, describeRate }: ProgressSource,
  work: (bar: LiveBar) => Promise<T>,
): Promise<T> {
  const bar = new ProgressBar(label, describeRate);
  const draw = (): void => {
    const progress = getProgress();
    if (progress !== undefined) bar.draw(progress);
  };
  const timer = setInterval(draw, REDRAW_INTERVAL_MS);
  let pendingRedraw: NodeJS.Immediate | undefined;
  const hideForOutput = (): void => {
    if (!process.stdout.isTTY) return;
    bar.clear();
    pendingRedraw ??= setImmediate(() => {
      pendingRedraw = undefined;
      draw();
    });
  };
  try {
    return await work({ clear: () => bar.clear(), hideForOutput });
  } finally {
    clearInterval(timer);
    clearImmediate(pendingRedraw);
    bar.clear();
  }
}

export function formatProgressLine(
  label: string,
  { done, total, elapsedMs }: BarProgress & { readonly elapsedMs: number },
  describeRate: DescribeRate,
): string {
  const perSecond = done === 0 ? 0 : done / (elapsedMs / 1000);
  const rate = describeRate(perSecond, { done, total });
  const elapsed = `${Math.floor(elapsedMs / 1000)} s`;
  if (total === undefined) return `${label}  ${rate}, ${elapsed}`;
  const fractionDone = total === 0 ? 1 : Math.min(1, done / total);
  const filled = Math.round(fractionDone * BAR_WIDTH);
  const bar = `${'█'.repeat(filled)}${'░'.repeat(BAR_WIDTH - filled)}`;
  const line = `${label} ${bar} ${Math.floor(fractionDone * 100)}%  ${rate}`;
  if (done >= total) return line;
  return `${line}, ${done === 0 ? elapsed : `${Math.ceil((total - done) / perSecond)} s left`}`;
}

const MIB = 1024 * 1024;

export async function withThroughputBar<T>(label: string, work: (bar: ProgressBar) => Promise<T>): Promise<T> {
  const bar = new ProgressBar(label, formatMibPerSecond);
  try {
    return await work(bar);
  } finally {
    bar.clear();
  }
}

export function formatMibPerSecond(bytesPerSecond: number): string {
  return `${Math.round(bytesPerSecond / MIB)} MiB/s`;
}

export const describeDownload: DescribeRate = (_, { done, total }) =>
  total === undefined ? formatBytes(done) : `${formatBytes(done)} of ${formatBytes(total)}`;
