import { type SimulationOptions, type SimulationReport, simulate } from './simulation.ts';

/** The maximum number of simulations that one search runs. */
const RUNS_MAX = 60;

/** Searches for a smaller set of faults that still violates the same property (delta debugging, Zeller's ddmin). */
export async function shrinkFaults(
  options: SimulationOptions,
  failedReport: SimulationReport,
): Promise<SimulationReport> {
  let smallestReport = failedReport;
  let faultNumbers = options.faults ?? failedReport.plan.map(({ number }) => number);
  let runCount = 0;
  for (let chunkSize = Math.ceil(faultNumbers.length / 2); chunkSize >= 1 && runCount < RUNS_MAX;) {
    let hasShrunk = false;
    for (let start = 0; start < faultNumbers.length && runCount < RUNS_MAX;) {
      const remainingFaults = faultNumbers.filter((_, i) => i < start || i >= start + chunkSize);
      runCount++;
      const report = await simulate({ ...options, faults: remainingFaults });
      if (report.violation?.property === failedReport.violation?.property) {
        smallestReport = report;
        faultNumbers = remainingFaults;
        hasShrunk = true;
      } else start += chunkSize;
    }
    if (chunkSize === 1 && !hasShrunk) break;
    chunkSize = chunkSize === 1 ? 1 : Math.ceil(chunkSize / 2);
  }
  return { ...smallestReport, plan: smallestReport.plan.filter(({ number }) => faultNumbers.includes(number)) };
}
