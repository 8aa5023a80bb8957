import type { ForeignFormat } from '../../log-format.ts';
import { continuation } from '../continuation.ts';
import { Parts } from '../parts.ts';
import { ProgramReplay } from '../program-replay.ts';
import { savedKeys } from '../saved-keys.ts';
import { withoutSecrets } from '../secrets.ts';
import { snapshotIndex } from '../snapshots.ts';
import { VAULT_STATE } from '../vault/state.ts';
import { conclude } from '../would-start.ts';
import { writesOf } from '../writes.ts';
import { whyNotOpened } from './catalog.ts';
import { logIn } from './entry.ts';
import { frameBytesIn, frameIn, isSegment } from './frames.ts';
import { lastIndexIn, WalReader } from './log.ts';
import { segmentNamed } from './names.ts';

/** The log of hashicorp/raft in the files of raft-wal: the default of new servers of Consul, and an option of Nomad and Vault. */
export const RAFT_WAL: ForeignFormat = {
  system: 'raft-wal',
  library: 'hashicorp/raft',
  hasPrograms: true,
  places: ['.', 'wal', 'raft/wal', 'server/raft/wal'],
  isStart: isSegment,
  names: {
    firstIndex: (name) => segmentNamed(name)?.firstIndex,
    snapshots: '../snapshots',
    snapshotIndex,
    membersIn: () => [],
  },
  isAppendOnly: true,
  namesCluster: false,
  hasOwnFirstConfiguration: true,
  reader: (visitor) => new WalReader(visitor),
  recordBytes: frameBytesIn,
  entryAt: (bytes, offset, earlier = []) => {
    const parts = new Parts();
    const read = (record: Uint8Array) => {
      const frame = frameIn(record, offset);
      const log = frame && logIn(frame.data);
      return log && parts.entry(log, { offset, recordBytes: frame.frameBytes });
    };
    return [...earlier, bytes].map(read).at(-1);
  },
  withoutSecrets,
  writes: () => writesOf,
  replay: (start) => new ProgramReplay(start),
  savedKeys: async (files) => await savedKeys('..', files),
  state: { path: '../../vault.db', format: VAULT_STATE },
  continuation,
  conclude: async (log, files) =>
    await conclude(log, files, {
      raftDirectory: '..',
      onDamage:
        'would start on this log, because it checks only the last write. But it would lack entries or use damaged ones',
      failure: await whyNotOpened(files),
      readLast: () => lastIndexIn(files),
    }),
};
