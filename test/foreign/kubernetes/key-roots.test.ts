import { expect, it } from 'vitest';
import { parseObjectKey } from '../../../src/foreign/etcd/undelete/object-key.ts';
import { RootFinder } from '../../../src/foreign/kubernetes/key-roots.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { field } from '../support/etcd-wal.ts';

const text = (number: number, value: string) => field(number, encodeUtf8(value));
const SERVICE = concatBytes([
  encodeUtf8('k8s\0'),
  field(1, concatBytes([text(1, 'v1'), text(2, 'Service')])),
  field(2, field(1, concatBytes([text(1, 'web'), text(3, 'shop')]))),
]);

it.each(['/tenant-a', '/clusters/prod.example.com', '/registry/tenant-a', ''])('finds the root "%s"', (root) => {
  const finder = new RootFinder();
  finder.observe(`${root}/services/specs/shop/web`, SERVICE);
  const object = parseObjectKey(`${root}/example.com/roles/shop/a`, finder.roots);
  expect(object).toMatchObject({ root, group: 'example.com', resource: 'roles', namespace: 'shop', name: 'a' });
  expect(object?.containerKeys).toContain(`${root}/namespaces/shop`);
});

it('does not take the keys of another program for objects', () => {
  const finder = new RootFinder();
  finder.observe('/app/secrets/db/password', encodeUtf8('plain'));
  finder.observe('/app/saved/db/copy', SERVICE);
  expect(parseObjectKey('/app/secrets/db/password', finder.roots)).toBeUndefined();
});
