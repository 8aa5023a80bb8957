import { expect, it } from 'vitest';
import { DeletionTracker } from '../../../../src/foreign/etcd/undelete/deletions.ts';
import { keepOneCluster } from '../../../../src/foreign/etcd/undelete/one-cluster.ts';

const NAMESPACE = Buffer.from('{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"kube-system"}}');

function listWrittenRoots(roots: readonly string[], etcdPrefix?: string) {
  const tracker = new DeletionTracker(() => true);
  const changes = roots.flatMap((root) => [
    { key: `${root}/namespaces/kube-system`, before: null, after: NAMESPACE },
    { key: `${root}/configmaps/shop/a`, before: Uint8Array.of(1), after: null },
  ]);
  tracker.add({ changes, isLeaseExpiry: false });
  const history = { ...tracker.finish(), note: undefined };
  const { selected } = keepOneCluster({ history, selected: history.deletions }, { names: [], output: 'a' }, etcdPrefix);
  return selected.map(({ object }) => object?.root);
}

it('never writes the objects of two clusters into one file', () => {
  expect(listWrittenRoots(['/a'])).toEqual(['/a']);
  expect(listWrittenRoots(['/a', '/registry'])).toEqual(['/registry']);
  expect(listWrittenRoots(['/a', '/b'], 'b/')).toEqual(['/b']);
  expect(() => listWrittenRoots(['/a', '/b'])).toThrow('/a, /b. Choose one with --etcd-prefix');
});

it.each(['/c', '/registry'])('refuses the unused prefix %s', (prefix) => {
  expect(() => listWrittenRoots(['/a', '/b'], prefix)).toThrow('Detected prefixes: /a, /b.');
});
