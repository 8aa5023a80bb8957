import type { Problem, ProblemCode } from './overview.ts';

/** Problems that are based on a few seconds of measurements, and so come and go from poll to poll. */
const FLAPPING_CODES: ReadonlySet<ProblemCode> = new Set([
  'large-writes',
  'slow-disk',
  'slow-network',
  'many-watches',
  'starved',
  'overload',
  'frequent-elections',
]);

/** How long a flapping problem stays listed after it was last detected. */
const LINGER_MS = 8_000;

/** Keeps short-lived problems on the screen for a few seconds, so that they can be read. */
export class ProblemDebouncer {
  readonly #lastDetected = new Map<string, { readonly problem: Problem; readonly atMs: number }>();

  /** Returns the current problems, followed by recently detected ones whose nodes have no current problem. */
  update(problems: readonly Problem[], nowMs: number): readonly Problem[] {
    const currentKeys = new Set(problems.map(getProblemKey));
    for (const problem of problems)
      if (FLAPPING_CODES.has(problem.code)) this.#lastDetected.set(getProblemKey(problem), { problem, atMs: nowMs });
    for (const [key, { atMs }] of this.#lastDetected) if (nowMs - atMs > LINGER_MS) this.#lastDetected.delete(key);
    const affectedNodes = new Set(problems.flatMap(({ nodes }) => nodes));
    const lingering = [...this.#lastDetected]
      .filter(([key, { problem }]) => !currentKeys.has(key) && !problem.nodes.some((name) => affectedNodes.has(name)))
      .map(([, { problem }]) => problem);
    return [...problems, ...lingering];
  }
}

function getProblemKey({ code, nodes }: Problem): string {
  return `${code} ${nodes.join()}`;
}
