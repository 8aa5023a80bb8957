/** The cluster's write rate and commit latency between two overviews. */
export interface ThroughputStep {
  readonly fromMs: number;
  readonly toMs: number;
  /** Derived from the commit index, which survives leader changes. Null if no node reported it. */
  readonly writesPerSecond: number | null;
  readonly commitP99Ms: number | null;
}

/** Merges the older half of the steps in pairs, so that resolution decreases with age. */
export function downsampleSteps(steps: readonly ThroughputStep[]): ThroughputStep[] {
  const half = Math.floor(steps.length / 2);
  const older: ThroughputStep[] = [];
  for (let i = 0; i < half; i += 2) {
    const [a, b] = [steps[i], steps[i + 1]];
    if (a !== undefined) older.push(b === undefined ? a : mergeSteps(a, b));
  }
  return [...older, ...steps.slice(2 * Math.ceil(half / 2))];
}

/** Merges two consecutive steps. Any unobserved gap between them is ignored, because it is too old to matter. */
function mergeSteps(a: ThroughputStep, b: ThroughputStep): ThroughputStep {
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
