import {
  type EntryWrites,
  type KeyWrite,
  type LogEntry,
  OPERATIONS_WITH_VALUE,
  type RequestedChange,
} from '../../inspect/model/foreign-entry.ts';
import type { ForeignFormat } from '../../inspect/model/log-format.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { isBoltFile } from '../containers/bbolt-pages.ts';
import { measureMsgpack } from '../containers/msgpack.ts';
import { BoltReader, decodeBoltEntry } from './bolt-reader.ts';
import { createCallerNamer } from './callers.ts';
import { ChunkAssembler } from './chunk-assembler.ts';
import { HashicorpReplay } from './program-replay.ts';
import type { HashicorpEntry } from './raft-log.ts';
import { listSavedStates } from './saved-states.ts';
import { maskHashicorpSecrets } from './secrets.ts';
import { findServerNames } from './server-names.ts';
import { parseSnapshotIndex } from './snapshots.ts';
import { diagnoseHashicorpStartup } from './startup/diagnose-startup.ts';
import { readSurvivor } from './startup/peers-recovery.ts';
import { planHashicorpRecovery } from './startup/plan-recovery.ts';
import { VAULT_STATE } from './vault/database.ts';
import { findWalOpenFailure } from './wal/catalog.ts';
import { decodeRaftWalEntry } from './wal/entry.ts';
import { decodeWalFrame, isRaftWalSegment, measureWalFrame, parseWalSegmentName } from './wal/segment.ts';
import { RaftWalReader, readLastWalIndex } from './wal/wal-reader.ts';

const COMMON_FORMAT = {
  library: 'hashicorp/raft',
  isUsedBySeveralPrograms: true,
  recordsClusterId: false,
  // Each server writes its own entry 1 (the initial configuration), so healthy logs may differ there.
  hasPerServerFirstEntry: true,
  suggestKeyLookup,
  maskSecrets: maskHashicorpSecrets,
  createWritesExtractor: () => extractHashicorpWrites,
  createReplay: (options) => new HashicorpReplay(options),
} satisfies Partial<ForeignFormat>;

/**
 * The log of hashicorp/raft in a raft-boltdb file, as used by Consul, Nomad, Vault and others. The bucket `logs`
 * contains one entry per index, and the bucket `conf` the term and the vote. Entries have no checksums.
 */
export const RAFT_BOLTDB: ForeignFormat = {
  ...COMMON_FORMAT,
  system: 'raft-boltdb',
  logPaths: ['.', 'raft.db', 'raft/raft.db', 'server/raft/raft.db'],
  fileName: 'raft.db',
  matchesFileHeader: isBoltFile,
  canIndexesRepeat: false,
  createReader: (visitor) => new BoltReader(visitor),
  measureRecord: measureMsgpack,
  decodeEntry: createEntryDecoder((bytes) => {
    const recordBytes = measureMsgpack(bytes);
    return { storedEntry: decodeBoltEntry(bytes.subarray(0, recordBytes)), recordBytes };
  }),
  ...createFileReaders('.'),
  database: { path: '../vault.db', format: VAULT_STATE },
  survivor: { directory: '.', read: readSurvivor },
  planRecovery: (candidates, withoutLog) => planHashicorpRecovery(candidates, withoutLog, { isWal: false }),
  diagnoseStartup: (log, files) =>
    diagnoseHashicorpStartup(log, files, {
      raftDirectory: '.',
      damageConsequence: 'may fail to start on this log, or fail later when it needs the damaged entries',
    }),
};

/** The log of hashicorp/raft in raft-wal files: the default for new Consul servers, and an option in Nomad and Vault. */
export const RAFT_WAL: ForeignFormat = {
  ...COMMON_FORMAT,
  system: 'raft-wal',
  logPaths: ['.', 'wal', 'raft/wal', 'server/raft/wal'],
  matchesFileHeader: isRaftWalSegment,
  layout: {
    parseFirstIndex: (name) => parseWalSegmentName(name)?.firstIndex,
    snapshotDirectory: '../snapshots',
    parseSnapshotIndex,
    decodeMembers: () => [],
  },
  canIndexesRepeat: true,
  createReader: (visitor) => new RaftWalReader(visitor),
  measureRecord: measureWalFrame,
  decodeEntry: createEntryDecoder((bytes) => {
    const frame = decodeWalFrame(bytes);
    return { storedEntry: frame && decodeRaftWalEntry(frame.data), recordBytes: frame?.frameBytes ?? 0 };
  }),
  ...createFileReaders('..'),
  database: { path: '../../vault.db', format: VAULT_STATE },
  survivor: { directory: '..', read: readSurvivor },
  planRecovery: (candidates, withoutLog) => planHashicorpRecovery(candidates, withoutLog, { isWal: true }),
  diagnoseStartup: async (log, files) =>
    await diagnoseHashicorpStartup(log, files, {
      raftDirectory: '..',
      isWal: true,
      damageConsequence:
        'would start on this log, because it checks only the last write. But it would lack entries or use damaged ones',
      failure: await findWalOpenFailure(files),
      readLastIndex: () => readLastWalIndex(files),
    }),
};

/** `raftDirectory` is the server's directory `raft`, relative to the log directory. */
function createFileReaders(raftDirectory: string) {
  return {
    listSavedStates: (files) => listSavedStates(raftDirectory, files),
    createCallerNamer: (reader, files) => createCallerNamer(raftDirectory, reader, files),
    loadServerNames: (search) => findServerNames(raftDirectory, search),
  } satisfies Partial<ForeignFormat>;
}

function suggestKeyLookup(program: string | undefined, log: string): readonly string[] {
  if (program === 'Nomad') return [suggest('log state', [log], 'lists the variables and jobs')];
  if (program !== 'Vault') return [];
  return [
    'Vault stores the secret MOUNT/NAME as logical/UUID/NAME. Version 2 of the KV engine also encrypts NAME.',
    'vault secrets list -detailed   # shows the UUID of each mount',
    suggest('log state', [log, { prefix: 'logical/' }]),
  ];
}

/** Builds `decodeEntry`. A large command is split over several entries, so its `earlierChunks` are decoded first. */
function createEntryDecoder(
  decodeRecord: (bytes: Uint8Array) => {
    readonly storedEntry: HashicorpEntry | undefined;
    readonly recordBytes: number;
  },
): ForeignFormat['decodeEntry'] {
  return (bytes, offset, earlierChunks = []) => {
    const assembler = new ChunkAssembler();
    return [...earlierChunks, bytes]
      .map(decodeRecord)
      .map(({ storedEntry, recordBytes }) => storedEntry && assembler.toLogEntry(storedEntry, { offset, recordBytes }))
      .at(-1);
  };
}

/** Returns the keys that a Consul, Nomad or Vault entry writes, and its client, for statistics. */
function extractHashicorpWrites({ foreign }: LogEntry): EntryWrites {
  const { shownKind: kind = 'unknown', client, caller, changes = [], nomad } = foreign?.payload ?? {};
  return { kind, client: client ?? caller, changes: changes.map(toKeyWrite), nomad };
}

function toKeyWrite({ op, key, namespace, group, value, bytes, isRead }: RequestedChange): KeyWrite {
  const valueBytes = OPERATIONS_WITH_VALUE.has(op) ? (bytes?.length ?? Buffer.byteLength(value)) : undefined;
  return { op, key, namespace, group, isRead: isRead === true, valueBytes };
}
