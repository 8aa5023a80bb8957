import { expect, it } from 'vitest';
import { DeletionTracker } from '../../../../src/inspect/etcd/undelete/deletions.ts';

it('says that a vanished key may never have existed only if all its puts are assumed', () => {
  const tracker = new DeletionTracker(() => false);
  const put = (key: string) => ({ key, before: null, after: Uint8Array.of(1) });
  const assumed = ['real', 'assumed'].map((key) => ({ ...put(key), assumption: 'its condition held' }));
  tracker.add({ changes: [put('real')], isLeaseExpiry: false });
  tracker.add({ changes: assumed, isLeaseExpiry: false });
  tracker.add({ changes: [], restored: [], isLeaseExpiry: false });
  expect(tracker.finish().deletions).toMatchObject([
    { key: 'real', mayNeverHaveExisted: false },
    { key: 'assumed', mayNeverHaveExisted: true },
  ]);
});
