import { expect, it } from 'vitest';
import { DeletionTracker } from '../../../../src/foreign/etcd/undelete/deletions.ts';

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

it('finds a terminating object whose value was not requested', () => {
  const tracker = new DeletionTracker(() => false);
  const key = '/registry/example.com/widgets/shop/a';
  const metadata = { deletionTimestamp: '2026-12-25T20:36:18Z' };
  const after = Buffer.from(JSON.stringify({ apiVersion: 'example.com/v1', kind: 'Widget', metadata }));
  tracker.add({ changes: [{ key, before: null, after }], isLeaseExpiry: false });
  expect(tracker.finish().deletions).toMatchObject([{ key, value: after, end: Number.POSITIVE_INFINITY }]);
});

it.each([
  [[], { isValueKnown: true, isPossiblyOutdated: true }],
  [[7], { isValueKnown: true, isPossiblyOutdated: true }],
  [[6, 7], { isValueKnown: true, isPossiblyOutdated: true }],
  [[6, 7, 8], { isValueKnown: true, isPossiblyOutdated: false }],
  [[9], { isValueKnown: false }],
])('judges the first update of a key by the revisions %j that earlier requests compared', (seen, expected) => {
  const tracker = new DeletionTracker(() => true);
  const add = (name: string, expectedRevision: number, isDelete = false) =>
    tracker.add({
      changes: [{ key: `/registry/pods/shop/${name}`, before: null, after: isDelete ? null : Uint8Array.of(1) }],
      write: { index: 1n, expectedRevision, isDelete },
      isLeaseExpiry: false,
    });
  for (const revision of seen) add('other', revision);
  add('a', 5);
  add('a', 9, true);
  expect(tracker.finish().deletions).toMatchObject([expected]);
});
