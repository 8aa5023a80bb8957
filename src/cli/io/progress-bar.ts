/** The bar appears after this time, in milliseconds, so that short work shows none. */
const APPEAR_MS = 400;

/** Time between two updates of the bar, in milliseconds. */
const REDRAW_MS = 100;

const BAR_CHARACTERS = 24;

const CLEAR_LINE = '\r\u001b[K';

export interface BarProgress {
  readonly done: number;
  /** Undefined if it is not known. */
  readonly total: number | undefined;
  /** When the work began, by `performance.now()`, if that was later than the bar. */
  readonly sinceMs?: number | undefined;
}

/** Describes the speed of the work, such as `500 MiB/s`. */
export type DescribeRate = (perSecond: number, progress: BarProgress) => string;

/**
 * A progress bar on standard error, if that is a terminal. Clear it before printing; the next update draws it again.
 */
export class ProgressBar {
  readonly #what: string;
  readonly #detail: DescribeRate;
  readonly #begunMs = performance.now();
  #drawnMs = 0;
  #isDrawn = false;

  constructor(what: string, detail: DescribeRate) {
    this.#what = what;
    this.#detail = detail;
  }

  /** Draws the bar, unless that was done a moment ago. */
  readonly update = (done: number, total: number): void => {
    if (performance.now() - this.#drawnMs >= REDRAW_MS) this.draw({ done, total });
  };

  draw(progress: BarProgress): void {
    const nowMs = performance.now();
    if (!process.stderr.isTTY || nowMs - this.#begunMs < APPEAR_MS) return;
    this.#drawnMs = nowMs;
    this.#isDrawn = true;
    const elapsedMs = nowMs - (progress.sinceMs ?? this.#begunMs);
    const line = progressLine(this.#what, { ...progress, elapsedMs }, this.#detail);
    process.stderr.write(`${CLEAR_LINE}${line.slice(0, (process.stderr.columns || 80) - 1)}`);
  }

  clear(): void {
    if (this.#isDrawn) process.stderr.write(CLEAR_LINE);
    this.#isDrawn = false;
  }
}

/** The content of a live bar. */
export interface BarSource {
  /** Undefined for no bar. */
  readonly progress: () => BarProgress | undefined;
  readonly detail: DescribeRate;
}

export interface LiveBar {
  /** Call it before a signal ends the process. */
  clear(): void;
  /** Call it before lines are printed. The bar comes back below them. */
  hideForOutput(): void;
}

/** Shows a bar while some work runs. The bar polls the progress, so it also moves while the work waits. */
export async function withLiveBar<T>(
  what: string,
  { progress, detail }: BarSource,
  work: (bar: LiveBar) => Promise<T>,
): Promise<T> {
  const bar = new ProgressBar(what, detail);
  const draw = (): void => {
    const now = progress();
    if (now !== undefined) bar.draw(now);
  };
  const timer = setInterval(draw, REDRAW_MS);
  let comesBack: NodeJS.Immediate | undefined;
  const hideForOutput = (): void => {
    if (!process.stdout.isTTY) return;
    bar.clear();
    comesBack ??= setImmediate(() => {
      comesBack = undefined;
      draw();
    });
  };
  try {
    return await work({ clear: () => bar.clear(), hideForOutput });
  } finally {
    clearInterval(timer);
    clearImmediate(comesBack);
    bar.clear();
  }
}

export function progressLine(
  what: string,
  { done, total, elapsedMs }: BarProgress & { readonly elapsedMs: number },
  detail: DescribeRate,
): string {
  const perSecond = done === 0 ? 0 : done / (elapsedMs / 1000);
  const told = detail(perSecond, { done, total });
  const elapsed = `${Math.floor(elapsedMs / 1000)} s`;
  if (total === undefined) return `${what}  ${told}, ${elapsed}`;
  const share = total === 0 ? 1 : Math.min(1, done / total);
  const filled = Math.round(share * BAR_CHARACTERS);
  const bar = `${'█'.repeat(filled)}${'░'.repeat(BAR_CHARACTERS - filled)}`;
  const begun = `${what} ${bar} ${Math.floor(share * 100)}%  ${told}`;
  if (done >= total) return begun;
  return `${begun}, ${done === 0 ? elapsed : `${Math.ceil((total - done) / perSecond)} s left`}`;
}
