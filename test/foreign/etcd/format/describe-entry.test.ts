import { expect, it } from 'vitest';
import { decodeEtcdPayload, ENTRY_NORMAL } from '../../../../src/foreign/etcd/format/describe-entry.ts';
import { EtcdEffectReplay } from '../../../../src/foreign/etcd/store/effects.ts';
import { findResourcePrefix } from '../../../../src/foreign/kubernetes/key-roots.ts';
import { concatBytes, encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { field, message } from '../../support/etcd-wal.ts';

const text = (number: number, value: string) => field(number, encodeUtf8(value));
const decode = (request: Uint8Array) => decodeEtcdPayload(ENTRY_NORMAL, request);
const PUT_ON_SUCCESS = field(2, field(2, concatBytes([text(1, 'a'), text(2, 'x')])));

it('a member of etcd 3.6 publishes its name', () => {
  const request = field(1301, concatBytes([message(0x762en), field(2, text(1, 'd'))]));
  expect(decode(request).member).toEqual({ id: '762e', name: 'd' });
});

it('a lease checkpoint is not a renewal', () => {
  expect(decode(field(11, field(1, message(7n, 30n)))).description).toBe('checkpoint the remaining TTL of 1 lease');
});

it('a condition shows its range', () => {
  const compare = field(1, concatBytes([text(3, 'a'), text(64, 'z')]));
  expect(decode(field(6, concatBytes([compare, PUT_ON_SUCCESS]))).description).toBe(
    'put "a" = "x", if all keys from "a" to "z" (exclusive) are absent',
  );
});

it('the keys of OpenShift are grouped by resource', () => {
  expect(findResourcePrefix('/kubernetes.io/pods/shop/web')).toBe('/kubernetes.io/pods/');
  expect(findResourcePrefix('/openshift.io/routes/shop/web')).toBe('/openshift.io/routes/');
});

it('NOSPACE refuses a put in a transaction, but older releases let a nested one pass', () => {
  const replay = EtcdEffectReplay.create({ isComplete: true, needsValue: () => true });
  const apply = (command: Uint8Array) => replay.apply({ offset: 0, index: 1n, term: 1n, command });
  apply(field(10, message(1n, 1n, 1n)));

  expect(apply(field(6, PUT_ON_SUCCESS)).refusal).toBe('no space (NOSPACE alarm)');
  expect(apply(field(6, field(2, field(4, PUT_ON_SUCCESS)))).changes[0]?.describe()).toMatchObject({
    text: 'created: "x"',
    suffix: 'despite NOSPACE, if etcd was older than 3.5.33, 3.6.14 or 3.7.1',
  });
});

it('a saved object that someone puts with etcdctl is not a write of its manager', () => {
  const managedFields = [{ manager: 'helm', operation: 'Update', time: '2026-12-21T14:05:00Z' }];
  const put = concatBytes([text(1, '/registry/w/a'), text(2, JSON.stringify({ metadata: { managedFields } }))]);
  const findProgram = (command: Uint8Array) =>
    EtcdEffectReplay.create({ isComplete: true, needsValue: () => true })
      .apply({ offset: 0, index: 1n, term: 1n, command })
      .changes[0]?.describe().program;
  const ifAbsent = field(1, concatBytes([message(0n, 2n), text(3, '/registry/w/a')]));

  expect(findProgram(field(6, concatBytes([ifAbsent, field(2, field(2, put))])))).toBe('helm');
  expect(findProgram(field(4, put))).toBeUndefined();
});
