import { ProgressBar } from '../io/progress-bar.ts';

const MIB = 1024 * 1024;

/** Shows a progress bar with the throughput in MiB/s while `work` reads or writes a log. */
export async function withProgressBar<T>(label: string, work: (bar: ProgressBar) => Promise<T>): Promise<T> {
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
