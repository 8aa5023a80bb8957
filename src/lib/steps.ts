/** Long work that yields every few milliseconds, so that its caller can let timers run. */
export type Steps<Result> = Generator<void, Result>;

/** Does all steps at once. */
export function runSteps<Result>(steps: Iterator<unknown, Result>): Result {
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}

/** For work that cannot be interrupted. It runs when the step is taken. */
// biome-ignore lint/correctness/useYield: there is no point at which to pause.
export function* toSingleStep<T>(work: () => T): Steps<T> {
  return work();
}
