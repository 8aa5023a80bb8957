import { decodeConfigurationEntry } from '../../raft/model/entry.ts';
import { recordsCommitIndex } from './known-commit.ts';
import { getDataDirectory, type LogLocation, locateLog } from './locate.ts';
import { readLogIdentity } from './node-identity.ts';
import { readLog } from './read-log.ts';
import { readNewestSnapshotInfo } from './snapshot-file.ts';

/** Whether a log belongs to the only voter of its cluster. Nobody can send it a suspect tail again, so it does not start. */
export async function isOnlyVoter(log: LogLocation): Promise<boolean> {
  const directory = getDataDirectory(log);
  if (directory === undefined || !recordsCommitIndex(log)) return false;
  const location = await locateLog(directory);
  const identity = await readLogIdentity(location);
  if (identity === undefined) return false;
  let configuration = (await readNewestSnapshotInfo(directory))?.configuration.configuration;
  for await (const { item } of readLog(location)) {
    if (item.type === 'problem') break;
    configuration = decodeConfigurationEntry(item.frame.command) ?? configuration;
  }
  const voters = configuration ? [...configuration.voters, ...(configuration.oldVoters ?? [])] : identity.peers;
  return voters.length > 0 && voters.every(({ id }) => id === identity.id);
}
