import type { ForeignFormat, StateFormat } from '../log-format.ts';
import { restoreAnother, restoreWithoutHash } from './advice.ts';
import { EtcdClock } from './clock.ts';
import { continuation } from './continuation.ts';
import { decodeEntry } from './entry.ts';
import { kubernetesText } from './kubernetes/kubernetes.ts';
import { WalReader } from './log.ts';
import { isWal, recordHeadAt } from './record.ts';
import { EtcdEffects } from './replay/effects.ts';
import { readKeys } from './replay/saved-keys.ts';
import { readState } from './replay/state.ts';
import { etcdWrites } from './replay/writes.ts';
import { withoutSecrets } from './secrets.ts';
import { membersInSnapshot, snapshotIn } from './snap.ts';
import { readSpace } from './space.ts';
import { adviseWithoutLog, conclude, restorableWithoutLog } from './would-start.ts';

/** SEQ-INDEX.wal, both hexadecimal. INDEX is that of the first entry that the file was created for. */
const WAL_NAME = /^[0-9a-f]{16}-([0-9a-f]{16})\.wal$/;

/** TERM-INDEX.snap: the state after the entry at INDEX. */
const SNAP_NAME = /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/;

export const ETCD_STATE: StateFormat = {
  system: 'etcd',
  isState: (buckets) => buckets.includes('key') && buckets.includes('meta'),
  check: readState,
  space: readSpace,
  readKeys,
  advice: restoreAnother,
  usage: restoreWithoutHash,
  withoutLog: { file: 'member/snap/db', advice: adviseWithoutLog, restorable: restorableWithoutLog },
};

export const ETCD: ForeignFormat = {
  system: 'etcd',
  library: 'etcd',
  hasPrograms: false,
  places: ['.', 'member/wal', 'wal'],
  isStart: isWal,
  names: {
    firstIndex: (name) => indexIn(name, WAL_NAME),
    snapshots: '../snap',
    snapshotIndex: (name) => indexIn(name, SNAP_NAME),
    membersIn: membersInSnapshot,
    isSnapshot: (bytes) => snapshotIn(bytes) !== undefined,
  },
  isAppendOnly: true,
  clock: () => new EtcdClock(),
  namesCluster: true,
  hasOwnFirstConfiguration: false,
  reader: (visitor) => new WalReader(visitor),
  recordBytes: (bytes) => recordHeadAt(bytes, 0)?.bytes ?? 0,
  entryAt: (bytes, offset) => {
    const head = recordHeadAt(bytes, 0);
    if (head?.type !== 'entry') return undefined;
    return decodeEntry(bytes.subarray(head.dataAt, head.dataAt + head.dataBytes), offset, head);
  },
  withoutSecrets,
  writes: etcdWrites,
  replay: EtcdEffects.begin,
  state: { path: '../snap/db', format: ETCD_STATE },
  savedKeys: (files) => [{ read: (isWanted) => files.read('../snap/db', () => readKeys(isWanted)) }],
  valueText: kubernetesText,
  continuation,
  conclude,
};

function indexIn(name: string, pattern: RegExp): bigint | undefined {
  const digits = pattern.exec(name)?.[1];
  return digits === undefined ? undefined : BigInt(`0x${digits}`);
}
