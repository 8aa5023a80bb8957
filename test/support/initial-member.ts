import { parsePeers } from '../../src/client/addresses.ts';
import { openDataDirectory, openDataDisk } from '../../src/node/data-directory.ts';
import { nodeId } from '../../src/raft/model/brands.ts';

/**
 * Writes the directory of an initial member just after its bootstrap, so that it starts without the other members.
 * `peers` is the value of `--peers`.
 */
export async function createInitialMember(
  directory: string,
  id: string | number,
  peers: string,
  clusterId?: string,
): Promise<void> {
  const identity = { id: nodeId(String(id)), name: `node-${id}`, clusterId };
  const options = {
    disk: await openDataDisk(directory),
    directory,
    ...identity,
    blankDirectory: 'initialize',
  } as const;
  await (await openDataDirectory(options, parsePeers(peers))).store.close();
}
