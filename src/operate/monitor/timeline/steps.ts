/** What the cluster did between two overviews. */
export interface Step {
  readonly fromMs: number;
  readonly toMs: number;
  /** From the commit index, which outlives each leader; null if no node told it. */
  readonly writesPerSecond: number | null;
  readonly commitP99Ms: number | null;
}

/** The steps with the older half in half as many: the older the time, the longer its steps. */
export function coarser(steps: readonly Step[]): Step[] {
  const half = Math.floor(steps.length / 2);
  const older: Step[] = [];
  for (let i = 0; i < half; i += 2) {
    const [a, b] = [steps[i], steps[i + 1]];
    if (a !== undefined) older.push(b === undefined ? a : joined(a, b));
  }
  return [...older, ...steps.slice(2 * Math.ceil(half / 2))];
}

/** A time between them that nobody watched is so long ago that it does not matter. */
function joined(a: Step, b: Step): Step {
  const [aMs, bMs] = [a.toMs - a.fromMs, b.toMs - b.fromMs];
  return {
    fromMs: a.fromMs,
    toMs: b.toMs,
    writesPerSecond:
      a.writesPerSecond === null || b.writesPerSecond === null
        ? (a.writesPerSecond ?? b.writesPerSecond)
        : (a.writesPerSecond * aMs + b.writesPerSecond * bMs) / (aMs + bMs),
    commitP99Ms:
      a.commitP99Ms === null || b.commitP99Ms === null
        ? (a.commitP99Ms ?? b.commitP99Ms)
        : Math.max(a.commitP99Ms, b.commitP99Ms),
  };
}
