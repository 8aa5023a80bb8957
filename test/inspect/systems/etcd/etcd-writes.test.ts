import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createLogSource } from '../../../../src/inspect/source/create-source.ts';
import { locateAnyLog } from '../../../../src/inspect/source/locate-any.ts';
import { findKubernetesWriter } from '../../../../src/inspect/systems/etcd/kubernetes-writer.ts';
import { concatBytes, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { field, message } from '../../../support/etcd-wal.ts';

const FIXTURES = join(import.meta.dirname, '../../../fixtures/etcd');

it.each(['kubernetes', 'mixed', 'member-1', 'overwritten/m3'])(
  'the changes in %s are those that the whole entries have',
  async (name) => {
    const source = createLogSource(await locateAnyLog(join(FIXTURES, name)));
    const writesOf = await source.createWritesExtractor();
    const [counted, whole]: unknown[][] = [[], []];
    for await (const { item } of source.read()) {
      if (item.type !== 'entry') continue;
      const { kind, changes } = writesOf(item.frame);
      const payload = item.frame.foreign?.payload;
      counted?.push([kind, ...changes.map(({ op, key, group }) => [op, key, group])]);
      whole?.push([payload?.shownKind, ...(payload?.changes ?? []).map(({ op, key, group }) => [op, key, group])]);
    }
    expect(counted?.length).toBeGreaterThan(0);
    expect(counted).toEqual(whole);
  },
);

interface Described {
  readonly kind: string;
  readonly namespace: string;
  /** Programs, and the seconds when they wrote. */
  readonly writes: readonly (readonly [string, number])[];
  readonly holder?: string;
}

/** An object as kube-apiserver writes it. */
function object({ kind, namespace, writes, holder = '' }: Described): Uint8Array {
  const fields = writes.map(([manager, seconds]) =>
    field(17, concatBytes([field(1, encodeUtf8(manager)), field(4, message(BigInt(seconds), 5n))])),
  );
  const metadata = field(1, concatBytes([field(1, encodeUtf8('name')), field(3, encodeUtf8(namespace)), ...fields]));
  const specification = field(2, field(1, encodeUtf8(holder)));
  const type = field(1, concatBytes([field(1, encodeUtf8('v1')), field(2, encodeUtf8(kind))]));
  return concatBytes([encodeUtf8('k8s\0'), type, field(2, concatBytes([metadata, specification]))]);
}

it('the writer of an object is the program that wrote it last', () => {
  const pod = object({
    kind: 'Pod',
    namespace: 'default',
    writes: [
      ['kubelet', 30],
      ['kube-controller-manager', 20],
    ],
  });
  expect(findKubernetesWriter(pod)).toBe('kubelet');
  expect(findKubernetesWriter(object({ kind: 'Pod', namespace: 'default', writes: [] }))).toBeUndefined();
});

it('each node is the writer of its own Lease, but a program that elects a leader is one client', () => {
  const lease = { kind: 'Lease', holder: 'node-7', writes: [['kubelet', 1]] } as const;
  expect(findKubernetesWriter(object({ ...lease, namespace: 'kube-node-lease' }))).toBe('node-7');
  expect(findKubernetesWriter(object({ ...lease, namespace: 'kube-system' }))).toBe('kubelet');
  expect(findKubernetesWriter(object({ ...lease, kind: 'ConfigMap', namespace: 'kube-node-lease' }))).toBe('kubelet');
});

it('custom resources are JSON, and have their programs too', () => {
  const write = (manager: string, time: string) => ({
    apiVersion: 'v1',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:spec': { 'f:manager': {} } },
    manager,
    operation: 'Update',
    subresource: 'status',
    time,
  });
  const managedFields = [write('operator', '2026-12-21T14:05:00Z'), write('kubectl', '2026-12-20T14:05:00Z')];
  const value = { apiVersion: 'v1', kind: 'Widget', metadata: { managedFields }, spec: { manager: 'ann' } };
  const bytes = encodeUtf8(JSON.stringify(value));
  expect(findKubernetesWriter(bytes)).toBe('operator');
  expect(findKubernetesWriter(encodeUtf8('{"manager":"ann"}'))).toBeUndefined();
  expect(findKubernetesWriter(encodeUtf8('text'))).toBeUndefined();
});
