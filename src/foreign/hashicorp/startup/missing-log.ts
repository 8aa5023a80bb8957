import type { MissingLogCase, ServerFiles } from '../../../inspect/model/log-format.ts';
import { checkSnapshots } from '../snapshots.ts';
import {
  findQuotedDataDirectory,
  inferConsulOrNomad,
  suggestLocalStateRecovery,
  suggestServerReplacement,
} from './advice.ts';

/** Consul and Nomad write `peers.info` into `raft` on their first start. Nomad keeps `raft` under `server`. */
const PEERS_INFO_PATHS = ['raft/peers.info', 'server/raft/peers.info', 'peers.info'] as const;

/** How to recognize and recover a Consul or Nomad server whose `raft.db` is missing or empty. */
export const MISSING_RAFT_DB_CASES: readonly MissingLogCase[] = PEERS_INFO_PATHS.map((file) => ({
  file,
  isSafeToStart: true,
  suggestRecovery: suggestRecoveryWithoutLog,
}));

/** Paths in `files` are relative to the `raft` directory. */
async function suggestRecoveryWithoutLog(files: ServerFiles): Promise<readonly string[]> {
  const state = await checkSnapshots('.', files);
  const program = await inferConsulOrNomad('.', files);
  const cause = (await files.list('wal')).includes('wal-meta.db')
    ? 'The segments in raft/wal are missing'
    : 'raft.db is missing or empty';
  const dataDirectory = findQuotedDataDirectory(files.directory);
  const listsOnlyItself = state.servers?.length === 1;
  const existingFileNames = await files.list('..');
  const server = { dataDirectory, existingFileNames, state, listsOnlyItself, lacksLockFile: true };
  if (state.preventsStart)
    return [
      `${cause}, and the snapshots are damaged, so ${program} would not start.`,
      ...suggestServerReplacement(program, server),
    ];
  const problem = `${cause}.`;
  const restartAdvice = 'If the other servers are running, start this one: they will replicate the data to it.';
  if (state.path === undefined)
    return [`${problem} ${restartAdvice}`, 'If it is the only one, start it and restore the last backup.'];
  // A sole server must not start with its snapshots in place: it would restart from term 1, and later delete its new
  // snapshots because the old ones have a higher term. That loses the entries in between.
  const ownSteps = suggestLocalStateRecovery(program, server, 'If it is the only one, do not start it yet, but');
  return listsOnlyItself
    ? [`${problem} Its snapshot lists no other server.`, ...ownSteps, restartAdvice]
    : [`${problem} ${restartAdvice}`, ...ownSteps];
}
