import { readProcFile } from './process-files.ts';

interface ProcessReport {
  readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } };
}

/** Returns how many files this process may have open: Infinity if the OS reports no limit, as Windows does. */
export function readOpenFilesLimit(): number {
  const fromProc = /^Max open files +(\S+)/m.exec(readProcFile('self', 'limits'))?.[1];
  const limit = Number(fromProc ?? createProcessReport().userLimits?.open_files?.soft);
  return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : limit;
}

/**
 * By default, a report blocks the event loop while it asks DNS about both ends of every open socket. `excludeNetwork`
 * prevents that, but reading `/proc` is still quicker.
 */
export function createProcessReport(): ProcessReport {
  const report: NodeJS.ProcessReport & { excludeNetwork?: boolean | undefined } = process.report;
  const { excludeNetwork } = report;
  report.excludeNetwork = true;
  try {
    return report.getReport();
  } finally {
    // The setting belongs to the program that embeds the node.
    report.excludeNetwork = excludeNetwork;
  }
}
