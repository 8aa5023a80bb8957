import { isBoltFile } from '../../../logfmt/containers/bbolt-pages.ts';
import { measureMsgpack } from '../../../logfmt/containers/msgpack.ts';
import type { ForeignFormat } from '../log-format.ts';
import { continuation } from './continuation.ts';
import { BoltReader, logIn } from './log.ts';
import { Parts } from './parts.ts';
import { ProgramReplay } from './program-replay.ts';
import { savedKeys } from './saved-keys.ts';
import { withoutSecrets } from './secrets.ts';
import { VAULT_STATE } from './vault/state.ts';
import { conclude } from './would-start.ts';
import { writesOf } from './writes.ts';

/**
 * The log of hashicorp/raft in a file of raft-boltdb, as Consul, Nomad, Vault and others have it. The bucket `logs` has an
 * entry for each index, the bucket `conf` the term and the vote. Entries have no checksums.
 */
export const RAFT_BOLTDB: ForeignFormat = {
  system: 'raft-boltdb',
  library: 'hashicorp/raft',
  hasPrograms: true,
  places: ['.', 'raft.db', 'raft/raft.db', 'server/raft/raft.db'],
  file: 'raft.db',
  isStart: isBoltFile,
  isAppendOnly: false,
  namesCluster: false,
  hasOwnFirstConfiguration: true,
  reader: (visitor) => new BoltReader(visitor),
  recordBytes: measureMsgpack,
  entryAt: (bytes, offset, earlier = []) => {
    const parts = new Parts();
    const read = (record: Uint8Array) => {
      const recordBytes = measureMsgpack(record);
      const log = logIn(record.subarray(0, recordBytes));
      return log && parts.entry(log, { offset, recordBytes });
    };
    return [...earlier, bytes].map(read).at(-1);
  },
  withoutSecrets,
  writes: () => writesOf,
  replay: (start) => new ProgramReplay(start),
  savedKeys: async (files) => await savedKeys('.', files),
  state: { path: '../vault.db', format: VAULT_STATE },
  continuation,
  conclude: (log, files) =>
    conclude(log, files, {
      raftDirectory: '.',
      onDamage: 'may not start on this log, or fail later when it needs the damaged entries',
    }),
};
