import { STATS_GROUPS_MAX } from '../../lib/limits.ts';
import { KvMachine } from '../../raft/kv/kv.ts';
import { SessionMachine } from '../../raft/machine/sessions.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import type { GroupStats } from './stats.ts';
import { byBytes, countPrefix, prefixOf, type Tally } from './tally.ts';

/** What is in a snapshot, as `raft snapshot inspect --json` prints it. */
export interface SnapshotStats {
  readonly clusterId: string;
  /** The snapshot has the state after this entry. */
  readonly index: number;
  readonly term: number;
  /** The latest time in the log up to this entry, in ISO 8601; null if there is none. */
  readonly time: string | null;
  readonly members: readonly { readonly id: string; readonly url: string | null }[];
  /** Size of the file. */
  readonly bytes: number;
  /** Null if the state is not that of the key-value store. */
  readonly keys: number | null;
  /** Bytes of keys and values, by the first part of the key. `name` is null for all others. */
  readonly prefixes: readonly GroupStats[];
}

export function snapshotStats({ info, state, bytes }: Snapshot): SnapshotStats {
  const { clusterId, index, term, timeMs, configuration } = info;
  const time = timeMs === null ? null : new Date(timeMs).toISOString();
  const members = listAllMembers(configuration.configuration).map(({ id, url }) => ({ id, url }));
  const items = itemsIn(state, info.index);
  const prefixes = new Map<string | null, Tally>();
  for (const [key, { value }] of items ?? [])
    countPrefix(prefixes, prefixOf(key), Buffer.byteLength(key) + Buffer.byteLength(value), STATS_GROUPS_MAX);
  return {
    clusterId,
    index,
    term,
    time,
    members,
    bytes,
    keys: items?.size ?? null,
    prefixes: byBytes(prefixes).map(([name, tally]) => ({ name, ...tally })),
  };
}

function itemsIn(state: Uint8Array, index: Snapshot['info']['index']): KvMachine['items'] | undefined {
  const kv = new KvMachine();
  try {
    new SessionMachine(kv).restore(state, index);
    return kv.items;
  } catch {
    return undefined;
  }
}
