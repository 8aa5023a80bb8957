import { expect, it } from 'vitest';
import { formatKubernetesValue } from '../../../../src/inspect/etcd/kubernetes/describe-object.ts';
import { maskKubernetesObject } from '../../../../src/inspect/etcd/kubernetes/mask-object.ts';
import { field } from '../../../support/etcd-wal.ts';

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
