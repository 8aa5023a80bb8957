import { toRaftError } from '../../../lib/errors.ts';
import { reserveItem } from '../../../lib/sys/heap-guard.ts';
import { KvMachine } from '../../../machines/kv/kv-machine.ts';
import { toMachine } from '../../../machines/to-machine.ts';
import { listAllMembers } from '../../../raft/model/configuration.ts';
import { findSnapshotMachine } from '../../../raft/model/machine-name.ts';
import type { Snapshot } from '../../../raft/model/snapshot.ts';
import { SessionMachine } from '../../../raft/sessions/session-machine.ts';
import { decodeSessionSnapshot } from '../../../raft/sessions/session-snapshot.ts';
import { addToBoundedTally, getKeyPrefix, listGroupsBySize, type Tally } from '../../model/tally.ts';
import type { GroupStats } from './stats.ts';

/** A summary of a snapshot, as `raft snapshot inspect --json` prints it. */
export interface SnapshotStats {
  readonly clusterId: string;
  /** The index of the last entry that the snapshot covers. */
  readonly index: number;
  readonly term: number;
  /** The latest timestamp in the log up to `index`, in ISO 8601; null if there is none. */
  readonly time: string | null;
  readonly members: readonly { readonly id: string; readonly url: string | null }[];
  /** The size of the file. */
  readonly bytes: number;
  /** The name of the state machine; null if the snapshot does not name it. */
  readonly machine: string | null;
  /** The number of keys; null if the snapshot belongs to a state machine other than the key-value store. */
  readonly keys: number | null;
  /** The bytes of keys and values, grouped by key prefix. The group with a null `name` holds all remaining prefixes. */
  readonly prefixes: readonly GroupStats[];
}

export function computeSnapshotStats({ info, state, bytes }: Snapshot): SnapshotStats {
  const { clusterId, index, term, timeMs, configuration } = info;
  const time = timeMs === null ? null : new Date(timeMs).toISOString();
  const members = listAllMembers(configuration.configuration).map(({ id, url }) => ({ id, url }));
  const items = restoreKvItems(state, info.index);
  const talliesByPrefix = new Map<string | null, Tally>();
  for (const [key, { value }] of items ?? [])
    addToBoundedTally(talliesByPrefix, getKeyPrefix(key), Buffer.byteLength(key) + Buffer.byteLength(value));
  return {
    clusterId,
    index,
    term,
    time,
    members,
    bytes,
    machine: items === undefined ? findMachineName(state) : 'kv',
    keys: items?.size ?? null,
    prefixes: listGroupsBySize(talliesByPrefix),
  };
}

function findMachineName(state: Uint8Array): string | null {
  try {
    return findSnapshotMachine(decodeSessionSnapshot(state).machineSnapshot) ?? null;
  } catch {
    return null;
  }
}

/** Returns the keys and values in a snapshot; undefined if it is not a snapshot of the key-value store. */
function restoreKvItems(state: Uint8Array, index: Snapshot['info']['index']): KvMachine['items'] | undefined {
  const kv = new KvMachine(undefined, reserveItem);
  try {
    void new SessionMachine(toMachine(kv)).restore(state, index);
    return kv.items;
  } catch (error) {
    if (toRaftError(error).code === 'too-large') throw error;
    return undefined;
  }
}
