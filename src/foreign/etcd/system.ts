// Tells the log inspector how to read etcd's write-ahead log and its database.

import type { ForeignFormat, LogLocation, StateFormat } from '../../inspect/model/log-format.ts';
import { checkEtcdDatabase, type EtcdDatabaseReport } from './format/database.ts';
import { readEtcdDiskUsage } from './format/disk-usage.ts';
import { decodeWalEntry } from './format/entry.ts';
import { EtcdClock } from './format/request-id.ts';
import { maskEtcdSecrets } from './format/secrets.ts';
import { decodeSnapshotMembers, decodeSnapshotPosition } from './format/snap-file.ts';
import { WalReader } from './format/wal-reader.ts';
import { decodeRecordHead, isWalFile } from './format/wal-record.ts';
import { openEtcdHistory } from './history/open-history.ts';
import { toRevisionLog } from './history/revision-log.ts';
import { diagnoseEtcdStartup, suggestRecoveryWithoutWal } from './startup/diagnose-startup.ts';
import { findInstallationOfFiles, formatTlsFlags } from './startup/installation.ts';
import { ETCD_DATABASE_PATH } from './startup/member-files.ts';
import { planEtcdRecovery } from './startup/plan-recovery.ts';
import { suggestFileRestore, suggestObjectCheck, suggestOtherBackup } from './startup/procedures.ts';
import { EtcdEffectReplay } from './store/effects.ts';
import { readFileKeys } from './store/saved-keys.ts';
import { createEtcdWritesExtractor } from './store/writes.ts';

/** Matches `SEQ-INDEX.wal`, both in hex. INDEX is the log index that was next when the file was created. */
const WAL_NAME_PATTERN = /^[0-9a-f]{16}-([0-9a-f]{16})\.wal$/;

/** Matches `TERM-INDEX.snap`, a snapshot of the state after the entry at INDEX. */
const SNAP_NAME_PATTERN = /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/;

export const ETCD_DATABASE_FORMAT: StateFormat = {
  system: 'etcd',
  matchesBuckets: (buckets) => buckets.includes('key') && buckets.includes('meta'),
  check: checkEtcdDatabase,
  readDiskUsage: readEtcdDiskUsage,
  findClientFlags: async (files) => formatTlsFlags(await findInstallationOfFiles(files)),
  readKeys: readFileKeys,
  locateRevisions,
  suggestRepair: (quotedPath, _, report: EtcdDatabaseReport) => suggestOtherBackup(quotedPath, report),
  suggestUsage: (quotedPath, report: EtcdDatabaseReport) => [
    ...suggestObjectCheck(quotedPath, report),
    ...suggestFileRestore(quotedPath, report),
  ],
  missingLogCase: {
    file: 'member/snap/db',
    suggestRecovery: suggestRecoveryWithoutWal,
    planRecovery: planEtcdRecovery,
  },
};

export const ETCD_LOG_FORMAT: ForeignFormat = {
  system: 'etcd',
  library: 'etcd',
  isUsedBySeveralPrograms: false,
  logPaths: ['.', 'member/wal', 'wal'],
  matchesFileHeader: isWalFile,
  layout: {
    parseFirstIndex: (name) => parseIndexFromName(name, WAL_NAME_PATTERN),
    snapshotDirectory: '../snap',
    parseSnapshotIndex: (name) => parseIndexFromName(name, SNAP_NAME_PATTERN),
    decodeMembers: decodeSnapshotMembers,
    isValidSnapshot: (bytes) => decodeSnapshotPosition(bytes) !== undefined,
  },
  // The WAL is append-only, so overwritten entries remain in it.
  canIndexesRepeat: true,
  createClock: () => new EtcdClock(),
  recordsClusterId: true,
  hasPerServerFirstEntry: false,
  createReader: (visitor) => new WalReader(visitor),
  measureRecord: (bytes) => decodeRecordHead(bytes, 0)?.recordBytes ?? 0,
  decodeEntry: (bytes, offset) => {
    const head = decodeRecordHead(bytes, 0);
    if (head?.type !== 'entry') return undefined;
    return decodeWalEntry(bytes.subarray(head.dataOffset, head.dataOffset + head.dataBytes), offset, head);
  },
  maskSecrets: maskEtcdSecrets,
  createWritesExtractor: createEtcdWritesExtractor,
  explainUnchangedKey: async (...request) => (await import('./unchanged-key.ts')).explainUnchangedKey(...request),
  openKeyView: async () => (await import('./etcd-text.ts')).createKeyView(),
  createReplay: EtcdEffectReplay.create,
  database: { path: ETCD_DATABASE_PATH, format: ETCD_DATABASE_FORMAT },
  openHistory: (location) => openEtcdHistory(location, ETCD_LOG_FORMAT),
  planRecovery: planEtcdRecovery,
  diagnoseStartup: diagnoseEtcdStartup,
};

export function locateRevisions(path: string, name: string): LogLocation {
  return toRevisionLog(ETCD_LOG_FORMAT, path, name);
}

function parseIndexFromName(name: string, pattern: RegExp): bigint | undefined {
  const digits = pattern.exec(name)?.[1];
  return digits === undefined ? undefined : BigInt(`0x${digits}`);
}
