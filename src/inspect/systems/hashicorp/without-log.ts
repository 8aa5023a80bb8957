import type { ServerFiles, WithoutLog } from '../log-format.ts';
import { ownStateLines, ownStateWords, replaceLines } from './advice.ts';
import { readSnapshots } from './snapshots.ts';
import { dataDirectoryAround } from './would-start.ts';

/** Consul has `raft` in its data directory, Nomad in `server`. Both write this file there at their first start. */
const PLACES = ['raft/peers.info', 'server/raft/peers.info', 'peers.info'] as const;

/** Servers of Consul and Nomad without `raft.db`, or with an empty one. */
export const WITHOUT_RAFT_DB: readonly WithoutLog[] = PLACES.map((file) => ({
  file,
  isHarmless: true,
  advice: adviseWithoutLog,
}));

async function adviseWithoutLog(files: ServerFiles): Promise<readonly string[]> {
  const { path: ownState, isRefused } = await readSnapshots('.', files);
  const program = (await files.list('.')).includes('version') ? 'Nomad' : 'Consul';
  const dataDirectory = dataDirectoryAround(files);
  const names = { id: undefined, isAlone: false, dataDirectory, filesThere: await files.list('..') };
  if (isRefused)
    return [
      `raft.db is missing or empty, and the snapshots are damaged, so ${program} would not start.`,
      ...replaceLines(program, { ...names, ownState }),
    ];
  const others =
    'raft.db is missing or empty. If the other servers run, start this one: they send it everything.';
  if (ownState === undefined) return [others, 'If it is the only one, start it and restore the last backup.'];
  // With its snapshots in place, it would run, but from term 1 on. It would delete its next ones, because these have a higher
  // term, and then lack the entries between.
  return [
    others,
    `If it is the only one, do not start it yet, but ${ownStateWords(program)}. With ${program} stopped:`,
    ...ownStateLines(program, { ...names, ownState }).map((line) => `  ${line}`),
  ];
}
