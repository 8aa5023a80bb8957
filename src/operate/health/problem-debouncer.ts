import type { Problem, ProblemCode } from './overview.ts';

/** Problems that are based on a few seconds of measurements, and so would appear and disappear from poll to poll. */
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
  readonly #seen = new Map<string, { readonly problem: Problem; readonly atMs: number }>();

  /** Returns the current problems, followed by recently detected ones whose nodes have no current problem. */
  update(problems: readonly Problem[], nowMs: number): readonly Problem[] {
    const keys = new Set(problems.map(getProblemKey));
    for (const problem of problems)
      if (FLAPPING_CODES.has(problem.code)) this.#seen.set(getProblemKey(problem), { problem, atMs: nowMs });
    for (const [key, { atMs }] of this.#seen) if (nowMs - atMs > LINGER_MS) this.#seen.delete(key);
    const affected = new Set(problems.flatMap(({ nodes }) => nodes));
    const earlier = [...this.#seen]
      .filter(([key, { problem }]) => !keys.has(key) && !problem.nodes.some((name) => affected.has(name)))
      .map(([, { problem }]) => problem);
    return [...problems, ...earlier];
  }
}

function getProblemKey({ code, nodes }: Problem): string {
  return `${code} ${nodes.join()}`;
}
