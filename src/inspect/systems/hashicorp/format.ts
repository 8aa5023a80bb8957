import { isBoltFile } from '../../../logfmt/containers/bbolt-pages.ts';
import { measureMsgpack } from '../../../logfmt/containers/msgpack.ts';
import type { ForeignFormat } from '../log-format.ts';
import { PEERS_JSON_RECOVERY } from './advice.ts';
import { BoltReader, decodeBoltEntry } from './bolt-reader.ts';
import { ChunkAssembler } from './chunk-assembler.ts';
import { diagnoseHashicorpStartup } from './diagnose-startup.ts';
import { HashicorpReplay } from './program-replay.ts';
import { listSavedStates } from './saved-states.ts';
import { maskHashicorpSecrets } from './secrets.ts';
import { VAULT_STATE } from './vault/database.ts';
import { extractHashicorpWrites } from './writes.ts';

/**
 * The log of hashicorp/raft in a raft-boltdb file, as used by Consul, Nomad, Vault and others. The bucket `logs`
 * contains one entry per index, and the bucket `conf` the term and the vote. Entries have no checksums.
 */
export const RAFT_BOLTDB: ForeignFormat = {
  system: 'raft-boltdb',
  library: 'hashicorp/raft',
  isUsedBySeveralProducts: true,
  logDirectories: ['.', 'raft.db', 'raft/raft.db', 'server/raft/raft.db'],
  file: 'raft.db',
  matchesFileHeader: isBoltFile,
  canIndexesRepeat: false,
  recordsClusterId: false,
  hasPerServerFirstEntry: true,
  createReader: (visitor) => new BoltReader(visitor),
  measureRecord: measureMsgpack,
  decodeEntry: (bytes, offset, earlierChunks = []) => {
    const assembler = new ChunkAssembler();
    const decodeRecord = (record: Uint8Array) => {
      const recordBytes = measureMsgpack(record);
      const storedEntry = decodeBoltEntry(record.subarray(0, recordBytes));
      return storedEntry && assembler.toLogEntry(storedEntry, { offset, recordBytes });
    };
    return [...earlierChunks, bytes].map(decodeRecord).at(-1);
  },
  maskSecrets: maskHashicorpSecrets,
  createWritesExtractor: () => extractHashicorpWrites,
  createReplay: (options) => new HashicorpReplay(options),
  listSavedStates: async (files) => await listSavedStates('.', files),
  state: { path: '../vault.db', format: VAULT_STATE },
  quorumLossRecovery: PEERS_JSON_RECOVERY,
  diagnoseStartup: (log, files) =>
    diagnoseHashicorpStartup(log, files, {
      raftDirectory: '.',
      damageConsequence: 'may not start on this log, or fail later when it needs the damaged entries',
    }),
};
