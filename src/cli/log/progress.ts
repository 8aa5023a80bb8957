import { ProgressBar } from '../io/progress-bar.ts';

const MIB = 1024 * 1024;

/** Shows a progress bar while some work reads or writes a log. */
export async function withProgressBar<T>(what: string, work: (bar: ProgressBar) => Promise<T>): Promise<T> {
  const bar = new ProgressBar(what, mibPerSecond);
  try {
    return await work(bar);
  } finally {
    bar.clear();
  }
}

export function mibPerSecond(bytesPerSecond: number): string {
  return `${Math.round(bytesPerSecond / MIB)} MiB/s`;
}
