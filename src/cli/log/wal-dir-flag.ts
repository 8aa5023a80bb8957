import * as Flags from '@oclif/core/flags';
import { loadForeign } from '../../inspect/open/foreign-files.ts';
import { findLog } from './find-log.ts';

export const walDirFlag = {
  'wal-dir': Flags.string({
    description: "Read the log of the etcd data directory from here, as etcd's --wal-dir does.",
    helpValue: 'DIR',
  }),
};

export interface WalDirFlag {
  readonly 'wal-dir'?: string | undefined;
}

/** Returns `findLog` or, with `--wal-dir`, a function that joins a data directory with that log. */
export function chooseLogFinder({ 'wal-dir': walDirectory }: WalDirFlag): typeof findLog {
  if (walDirectory === undefined) return findLog;
  return async (name) => {
    const { locateLogOnOtherDisk } = await loadForeign();
    return { location: await locateLogOnOtherDisk(name, walDirectory), writerStatus: 'none' };
  };
}
