import { join } from 'node:path';
import { openDataDirectory, openDataDisk } from '../../src/node/data-directory.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../src/raft/model/brands.ts';
import type { Configuration } from '../../src/raft/model/configuration.ts';
import { encodePayload } from '../../src/raft/model/entry.ts';

/** Creates the data of one of five nodes: an entry for each term, of which the first `committed` are known to be committed. */
export async function createLog(
  parent: string,
  name: string,
  terms: readonly (number | readonly [term: number, Configuration | 'write'])[],
  committed: number,
  abstainThrough = INDEX_ZERO,
): Promise<void> {
  const directory = join(parent, name);
  const place = {
    directory,
    id: nodeId(name),
    name,
    clusterId: 'cluster',
    blankDirectory: 'initialize',
  } as const;
  const peers = ['1', '2', '3', '4', '5'].map((id) => ({ id: nodeId(id), url: `http://${id}` }));
  const { store } = await openDataDirectory({ ...place, disk: await openDataDisk(directory) }, peers);
  const entries = terms.map((each, i) => {
    const [own, content] = typeof each === 'number' ? [each] : each;
    const command =
      content === 'write'
        ? encodePayload({ kind: 'command', timeMs: 0, command: Uint8Array.of(1) })
        : encodePayload(content ? { kind: 'configuration', configuration: content } : { kind: 'noop', timeMs: 0 });
    return { index: logIndex(i + 1), term: term(own), command };
  });
  const hardState = { currentTerm: term(4), votedFor: null, abstainThrough };
  await store.persist({ hardState, entries });
  await store.saveCommitHint(logIndex(committed));
  await store.close();
}
