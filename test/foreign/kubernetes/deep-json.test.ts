import { expect, it } from 'vitest';
import { formatObject } from '../../../src/foreign/etcd/etcd-text.ts';
import { decodeObjectMetadata } from '../../../src/foreign/kubernetes/find-writer.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';

const nest = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
const DEEP = nest(20_000);

it.each([`"apiVersion":"v1","spec":${DEEP}`, `"apiVersion":${DEEP},"spec":{"apiVersion":"v1"}`])(
  'leaves a deeply nested Kubernetes object as text (%#)',
  (fields) => {
    const value = encodeUtf8(`{"spec":{"apiVersion":"v1"},"kind":"A","metadata":{},${fields}}`);

    expect(formatObject(value, '/registry/example.com/as/a') ?? '').not.toContain('kind: A');
  },
);

it('finds the manager of deeply nested fields', () => {
  const value = encodeUtf8(`{"metadata":{"managedFields":[{"manager":"helm","fieldsV1":${DEEP}}]}}`);

  expect(decodeObjectMetadata(value)?.entries).toMatchObject([{ manager: 'helm', fieldsBytes: 0 }]);
});
