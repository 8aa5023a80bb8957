import type { ForeignFormat, MissingLogCase, StateFormat } from '../../inspect/model/log-format.ts';
import { ETCD_DATABASE_FORMAT, ETCD_LOG_FORMAT } from '../etcd/system.ts';
import { RAFT_BOLTDB, RAFT_WAL } from '../hashicorp/format.ts';
import { MISSING_RAFT_DB_CASES } from '../hashicorp/startup/missing-log.ts';
import { VAULT_STATE } from '../hashicorp/vault/database.ts';

/** Order matters: a HashiCorp server that has both `raft.db` and `raft/wal` uses `raft.db`. */
export const FOREIGN_FORMATS: readonly ForeignFormat[] = [ETCD_LOG_FORMAT, RAFT_BOLTDB, RAFT_WAL];

/** The database formats of other systems that `raft` can check. */
export const STATE_FORMATS: readonly StateFormat[] = [ETCD_DATABASE_FORMAT, VAULT_STATE];

/** The ways to recognize the data directory of a server whose log is missing. */
export const MISSING_LOG_CASES: readonly MissingLogCase[] = [
  ...STATE_FORMATS.map(({ missingLogCase }) => missingLogCase),
  // A copy of etcd's `member` directory.
  { ...ETCD_DATABASE_FORMAT.missingLogCase, file: 'snap/db' },
  ...MISSING_RAFT_DB_CASES,
];
