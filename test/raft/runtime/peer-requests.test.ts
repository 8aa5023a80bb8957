import { expect, it } from 'vitest';
import { systemClock } from '../../../src/raft/clock.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { SnapshotTransfer } from '../../../src/raft/runtime/maintenance/snapshot-transfer.ts';
import { PeerRequests } from '../../../src/raft/runtime/peer-requests.ts';
import { StatsRecorder } from '../../../src/raft/runtime/telemetry/stats-recorder.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { UNUSED_SNAPSHOTS, unused } from '../../support/unused-store.ts';

/** What a node does when it is told twice that something does not fit. */
function afterMismatch(kind: 'foreign' | 'outnumbered' | 'twin', entries: number): readonly string[] {
  const happened: string[] = [];
  const core = restoredCore({ size: 3, entries });
  const logger = { info: () => {}, warn: () => happened.push('warns') };
  const requests = new PeerRequests({
    core,
    logger,
    check: { compare: unused },
    proof: { isRepairing: false, judge: unused, onHello: unused, describeResults: unused, showResults: unused },
    clock: systemClock,
    clusterLevel: { onHello: unused },
    quorumClock: { record: unused },
    snapshotTransfer: new SnapshotTransfer({
      clock: systemClock,
      freeSpace: { bytes: 2 ** 40, measure: async () => {} },
      conflictGuard: { mayReplaceLog: true },
      core,
      logger,
      snapshots: UNUSED_SNAPSHOTS,
      clusterId: 'cluster',
      driver: { enqueue: unused },
    }),
    recorder: new StatsRecorder(new SimClock(), () => null),
    driver: { enqueue: unused, isStopped: false },
    readIndex: unused,
    transport: { start: unused, send: unused, stop: unused },
    onFailure: ({ code }) => happened.push(`stops: ${code}`),
  });
  requests.mismatch(nodeId('2'), 'it does not fit', kind);
  if (happened[0] === 'warns') requests.mismatch(nodeId('2'), 'it does not fit', kind);
  return happened;
}

it('a node with a log warns once of strangers, and goes on', () => {
  expect(afterMismatch('foreign', 1)).toEqual(['warns']);
  expect(afterMismatch('outnumbered', 1)).toEqual(['warns']);
});

it('a node without a log stops if most others were set up in another way', () => {
  expect(afterMismatch('foreign', 0)).toEqual(['warns']);
  expect(afterMismatch('outnumbered', 0)).toEqual(['stops: configuration']);
});

it('a node of which another process runs stops', () => {
  expect(afterMismatch('twin', 1)).toEqual(['stops: already-running']);
});
