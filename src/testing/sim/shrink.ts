import type { SimulationReport } from './report.ts';
import { type SimulationOptions, simulate } from './simulation.ts';

/** The maximum number of simulations that one search runs. */
const RUNS_MAX = 60;

/**
 * Searches for a smaller set of faults that still violates the same property. It omits half of the faults, then a
 * quarter, and so on (delta debugging, Zeller's ddmin).
 */
export async function shrinkFaults(
  options: SimulationOptions,
  failed: SimulationReport,
  onRun: (runs: number, faults: number) => void = () => {},
): Promise<SimulationReport> {
  let shortest = failed;
  let faults = options.faults ?? failed.plan.map(({ number }) => number);
  let runs = 0;
  for (let size = Math.ceil(faults.length / 2); size >= 1 && runs < RUNS_MAX; ) {
    let isShorter = false;
    for (let start = 0; start < faults.length && runs < RUNS_MAX; ) {
      const fewer = faults.filter((_, i) => i < start || i >= start + size);
      onRun(++runs, faults.length);
      const report = await simulate({ ...options, faults: fewer });
      if (report.violation?.property === failed.violation?.property) {
        shortest = report;
        faults = fewer;
        isShorter = true;
      } else start += size;
    }
    if (size === 1 && !isShorter) break;
    size = size === 1 ? 1 : Math.ceil(size / 2);
  }
  return { ...shortest, plan: shortest.plan.filter(({ number }) => faults.includes(number)) };
}
