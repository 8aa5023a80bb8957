import { RaftError } from '../../lib/errors.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { createDisk, openDataDirectory } from '../../node/data-directory.ts';
import { buildRestoredState } from '../../raft/kv/kv-snapshot.ts';
import { INDEX_ZERO, logIndex } from '../../raft/model/brands.ts';
import { createConfiguration, type PeerAddress } from '../../raft/model/configuration.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { putSnapshot } from './begin-cluster.ts';

/** The old cluster went on after the snapshot. Its fencing tokens and ETags must not be given out again. */
const INDEX_LEAP = 2 ** 32;

export interface RestoreOptions {
  readonly snapshot: Snapshot;
  /** The new cluster. Its id must differ from that of every other cluster, so that their nodes refuse each other. */
  readonly clusterId: string;
  readonly members: readonly PeerAddress[];
  readonly node: { readonly id: PeerAddress['id']; readonly name: string; readonly dataDir: string };
}

/**
 * Creates the data directory of one member of a new cluster, which begins with the state of a snapshot. Errors:
 * `cannot-create` if the directory has data, and those of the disk.
 */
export async function restoreNode({ snapshot, clusterId, members, node }: RestoreOptions): Promise<void> {
  const { id, name, dataDir: directory } = node;
  if ((snapshot.info.level ?? 0) > LEVEL_MAX) throw createOtherVersionError('Could not use the snapshot');
  const index = logIndex(snapshot.info.index + INDEX_LEAP);
  const state = buildRestoredState(snapshot.state, index);
  const disk = await createDisk(directory);
  if ((await disk.list('.')).length > 0)
    throw new RaftError('cannot-create', `${directory} is not empty.`, {
      suggestions: [`ls ${quoteShellArg(directory)}`, 'Choose a new directory.'],
    });
  const nodeData = { disk, directory, id, name, clusterId, blankDirectory: 'initialize' } as const;
  const opened = await openDataDirectory(nodeData, members);
  const voters = members.map((member) => ({ id: member.id, url: member.url ?? null, incarnation: null }));
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
  const hardState = { currentTerm: snapshot.info.term, votedFor: null, abstainThrough: INDEX_ZERO };
  try {
    await opened.store.persist({ hardState, entries: [] });
    await putSnapshot(opened, { ...snapshot.info, index, clusterId, configuration }, state);
  } finally {
    await opened.store.close();
  }
}
