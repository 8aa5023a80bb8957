import type { ForeignFormat } from '../../log-format.ts';
import { PEERS_JSON_RECOVERY } from '../advice.ts';
import { ChunkAssembler } from '../chunk-assembler.ts';
import { diagnoseHashicorpStartup } from '../diagnose-startup.ts';
import { HashicorpReplay } from '../program-replay.ts';
import { listSavedStates } from '../saved-states.ts';
import { maskHashicorpSecrets } from '../secrets.ts';
import { parseSnapshotIndex } from '../snapshots.ts';
import { VAULT_STATE } from '../vault/database.ts';
import { extractHashicorpWrites } from '../writes.ts';
import { findWalOpenFailure } from './catalog.ts';
import { decodeRaftWalEntry } from './entry.ts';
import { decodeWalFrame, isRaftWalSegment, measureWalFrame, parseWalSegmentName } from './segment.ts';
import { RaftWalReader, readLastWalIndex } from './wal-reader.ts';

/** The log of hashicorp/raft in raft-wal files: the default for new Consul servers, and an option in Nomad and Vault. */
export const RAFT_WAL: ForeignFormat = {
  system: 'raft-wal',
  library: 'hashicorp/raft',
  isUsedBySeveralProducts: true,
  logDirectories: ['.', 'wal', 'raft/wal', 'server/raft/wal'],
  matchesFileHeader: isRaftWalSegment,
  layout: {
    parseFirstIndex: (name) => parseWalSegmentName(name)?.firstIndex,
    snapshots: '../snapshots',
    parseSnapshotIndex,
    decodeMembers: () => [],
  },
  canIndexesRepeat: true,
  recordsClusterId: false,
  hasPerServerFirstEntry: true,
  createReader: (visitor) => new RaftWalReader(visitor),
  measureRecord: measureWalFrame,
  decodeEntry: (bytes, offset, earlierChunks = []) => {
    const assembler = new ChunkAssembler();
    const decodeRecord = (record: Uint8Array) => {
      const frame = decodeWalFrame(record, offset);
      const storedEntry = frame && decodeRaftWalEntry(frame.data);
      return storedEntry && assembler.toLogEntry(storedEntry, { offset, recordBytes: frame.frameBytes });
    };
    return [...earlierChunks, bytes].map(decodeRecord).at(-1);
  },
  maskSecrets: maskHashicorpSecrets,
  createWritesExtractor: () => extractHashicorpWrites,
  createReplay: (options) => new HashicorpReplay(options),
  listSavedStates: async (files) => await listSavedStates('..', files),
  state: { path: '../../vault.db', format: VAULT_STATE },
  quorumLossRecovery: PEERS_JSON_RECOVERY,
  diagnoseStartup: async (log, files) =>
    await diagnoseHashicorpStartup(log, files, {
      raftDirectory: '..',
      damageConsequence:
        'would start on this log, because it checks only the last write. But it would lack entries or use damaged ones',
      failure: await findWalOpenFailure(files),
      readLastIndex: () => readLastWalIndex(files),
    }),
};
