import { ETCD, ETCD_STATE } from './etcd/format.ts';
import { RAFT_BOLTDB } from './hashicorp/format.ts';
import { VAULT_STATE } from './hashicorp/vault/state.ts';
import { RAFT_WAL } from './hashicorp/wal/format.ts';
import { WITHOUT_RAFT_DB } from './hashicorp/without-log.ts';
import type { ForeignFormat, StateFormat, WithoutLog } from './log-format.ts';

/** The logs of other systems that raft reads. A server with both `raft.db` and `raft/wal` uses `raft.db`. */
export const FOREIGN_FORMATS: readonly ForeignFormat[] = [ETCD, RAFT_BOLTDB, RAFT_WAL];

/** The databases of other systems that raft checks. */
export const STATE_FORMATS: readonly StateFormat[] = [ETCD_STATE, VAULT_STATE];

/** How a server is recognized whose log is gone. */
export const WITHOUT_LOG: readonly WithoutLog[] = [
  ...STATE_FORMATS.map(({ withoutLog }) => withoutLog),
  ...WITHOUT_RAFT_DB,
];
