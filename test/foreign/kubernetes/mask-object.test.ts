import { expect, it } from 'vitest';
import { formatKubernetesValue } from '../../../src/foreign/kubernetes/describe-object.ts';
import { getFields } from '../../../src/foreign/kubernetes/field-table.ts';
import { maskKubernetesObject } from '../../../src/foreign/kubernetes/mask-object.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { field } from '../support/etcd-wal.ts';

const text = (number: number, value: string) => field(number, Buffer.from(value));

it('masks a credential in a kind that the table lacks, and leaves the other fields', () => {
  const type = Buffer.concat([text(1, 'route.openshift.io/v1'), text(2, 'Route')]);
  const spec = field(2, field(6, text(3, '-----BEGIN PRIVATE KEY-----hunter2')));
  const body = Buffer.concat([field(1, text(1, 'web')), spec, field(3, text(1, 'admitted'))]);
  const route = Buffer.concat([Buffer.from('k8s\0'), field(1, type), field(2, body)]);
  expect(formatKubernetesValue(route)).toContain('hunter2');
  const masked = formatKubernetesValue(maskKubernetesObject(route));
  expect(masked).not.toContain('hunter2');
  expect(masked).toContain('admitted');
});

/** Encodes strings, structs and maps as Kubernetes does. */
function encodeStruct(type: string, struct: object): Uint8Array {
  const fields = [...getFields(type)].flatMap(([number, { name, shape, type: childType }]) =>
    [name === '' ? struct : (Object(struct)[name] ?? [])].flat().flatMap((child) => {
      if (shape !== 'map')
        return typeof child === 'string' ? text(number, child) : field(number, encodeStruct(childType, child));
      return Object.entries<string>(child).map(([key, value]) =>
        field(number, Buffer.concat([text(1, key), text(2, value)])),
      );
    }),
  );
  return Buffer.concat(fields);
}

function encodeObject(apiVersion: string, kind: string, struct: object): Uint8Array {
  const type = field(1, Buffer.concat([text(1, apiVersion), text(2, kind)]));
  return Buffer.concat([Buffer.from('k8s\0'), type, field(2, encodeStruct(`${apiVersion}.${kind}`, struct))]);
}

const core = (kind: string, struct: object) => encodeObject('v1', kind, struct);
const container = (struct: object) => core('Pod', { spec: { containers: [struct] } });
const storageClass = (parameters: object) => encodeObject('storage.k8s.io/v1', 'StorageClass', { parameters });
const custom = (spec: object) => Buffer.from(JSON.stringify({ apiVersion: 'example.com/v1', kind: 'App', spec }));

it.each(
  Object.entries({
    'mount options': core('PersistentVolume', { spec: { mountOptions: ['password=hunter2'] } }),
    'volume attributes': core('PersistentVolume', { spec: { csi: { volumeAttributes: { password: 'hunter2' } } } }),
    parameters: storageClass({ secretKey: 'hunter2' }),
    'a header': container({
      livenessProbe: { httpGet: { httpHeaders: [{ name: 'Authorization', value: 'hunter2' }] } },
    }),
    "a probe's path": container({ livenessProbe: { httpGet: { path: '/health?token=hunter2' } } }),
    'a message': core('Event', { message: 'cannot reach postgres://app:hunter2@db' }),
    'an embedded Secret': custom({ manifest: { kind: 'Secret', stringData: { url: 'hunter2' } } }),
    'a nested value': custom({ password: { value: 'hunter2' } }),
    'a pair': custom({ settings: [{ key: 'password', value: 'hunter2' }] }),
  }),
)('masks a credential in %s', (_, value) => {
  expect(decodeUtf8(value)).toContain('hunter2');
  expect(decodeUtf8(maskKubernetesObject(value))).not.toContain('hunter2');
});

it.each(
  Object.entries({
    'an image': container({ image: 'bitnami/sealed-secrets:1' }),
    'a message': core('Event', { message: 'failed to sync secret: timed out' }),
    'a label': core('Pod', { metadata: { labels: { 'token-rotation': 'on' } } }),
    'a user': encodeObject('rbac.authorization.k8s.io/v1', 'RoleBinding', {
      subjects: [{ name: 'oidc:ann@example.com' }],
    }),
    "a driver's reference": storageClass({ 'csi.storage.k8s.io/provisioner-secret-name': 'ceph' }),
    'a reference': custom({ password: { secretKeyRef: { kind: 'Secret', name: 'db', key: 'password' } } }),
  }),
)('leaves %s that only resembles a credential', (_, value) => {
  expect(maskKubernetesObject(value)).toBe(value);
});
