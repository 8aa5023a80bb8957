import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { openDataDirectory, openDataDisk } from '../../node/data-directory.ts';
import { buildRestoredState } from '../../raft/kv/kv-snapshot.ts';
import { INDEX_ZERO, logIndex } from '../../raft/model/brands.ts';
import { createConfiguration, type PeerAddress } from '../../raft/model/configuration.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { seedStoreWithSnapshot } from './bootstrap-cluster.ts';

/**
 * Added to the snapshot's index on restore. Fencing tokens and ETags are log indexes, and those that the old cluster
 * issued after the snapshot must not be reused.
 */
const RESTORE_INDEX_OFFSET = 2 ** 32;

export interface RestoreOptions {
  readonly snapshot: Snapshot;
  /** The id of the new cluster. It must be unique, so that nodes of different clusters reject each other. */
  readonly clusterId: string;
  readonly members: readonly PeerAddress[];
  readonly node: { readonly id: PeerAddress['id']; readonly name: string; readonly dataDir: string };
}

/** Creates a member's data directory from a snapshot. Errors: `cannot-create` if it is not empty, and disk errors. */
export async function restoreNode({ snapshot, clusterId, members, node }: RestoreOptions): Promise<void> {
  const { id, name, dataDir: directory } = node;
  if ((snapshot.info.level ?? 0) > LEVEL_MAX) throw createOtherVersionError('Could not use the snapshot');
  const restoredIndex = logIndex(snapshot.info.index + RESTORE_INDEX_OFFSET);
  const state = buildRestoredState(snapshot.state, restoredIndex);
  const disk = await openDataDisk(directory);
  if ((await disk.list('.')).length > 0)
    throw new RaftError('cannot-create', `${directory} is not empty.`, {
      suggestions: [`ls ${quoteShellArg(directory)}`, 'Choose a new directory.'],
    });
  const directoryOptions = { disk, directory, id, name, clusterId, blankDirectory: 'initialize' } as const;
  const opened = await openDataDirectory({ ...directoryOptions, isRestored: true }, members);
  // The incarnation, which identifies a member's data directory, is not known yet.
  const voters = members.map((member) => ({ id: member.id, url: member.url ?? null, incarnation: null }));
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
  const hardState = { currentTerm: snapshot.info.term, votedFor: null, abstainThrough: INDEX_ZERO };
  try {
    await opened.store.persist({ hardState, entries: [] });
    await seedStoreWithSnapshot(opened, { ...snapshot.info, index: restoredIndex, clusterId, configuration }, state);
  } finally {
    await opened.store.close();
  }
}
