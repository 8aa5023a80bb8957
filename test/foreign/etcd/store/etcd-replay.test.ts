import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  decodeEtcdRequest,
  EMPTY_KEY,
  type Operation,
  type OtherRequest,
} from '../../../../src/foreign/etcd/format/request.ts';
import { KeyStore } from '../../../../src/foreign/etcd/store/key-store.ts';
import { PartialKeyStore } from '../../../../src/foreign/etcd/store/partial-store.ts';
import { AuthStore } from '../../../../src/foreign/etcd/store/permissions.ts';
import { EtcdReplay } from '../../../../src/foreign/etcd/store/replay.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { toBinaryKey } from '../../../../src/inspect/model/binary-key.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures/etcd');

/** Applies a log, and lists what each entry did. */
async function replayed(name: string) {
  const replay = new EtcdReplay({ keys: new KeyStore(), permissions: new AuthStore() });
  const effects: string[] = [];
  for await (const { item } of createLogSource(await locateAnyLog(join(FIXTURES, name))).read()) {
    const request = item.type === 'entry' ? decodeEtcdRequest(item.frame.command) : undefined;
    if (item.type !== 'entry' || request === undefined) continue;
    const { changes, refusal } = replay.apply(request);
    for (const { key, after } of changes)
      effects.push(`${item.frame.index} ${replay.keys.revision} ${after === undefined ? 'delete' : 'put'} ${key}`);
    if (refusal !== undefined) effects.push(`${item.frame.index} ${refusal}`);
  }
  return { replay, effects };
}

it('a log gives the changes and revisions of etcd, and what was refused', async () => {
  const { effects } = await replayed('kubernetes');
  const changes = readFileSync(join(FIXTURES, 'kubernetes/changes.txt'), 'utf8').split('\n').slice(1, -1);
  const refused = effects.filter((effect) => !/^\d+ \d+ /.test(effect));

  expect(effects.filter((effect) => !refused.includes(effect))).toEqual(
    changes.map((line) => line.replace(/ = .*/, '').trim()),
  );
  expect(refused).toEqual([
    '26 its condition was false',
    '27 its condition was false',
    '47 ann may not write "secret/x"',
  ]);
});

it('after requests of every kind, each key is as etcd has it', async () => {
  const { replay } = await replayed('mixed');
  const expected = JSON.parse(readFileSync(join(FIXTURES, 'mixed/keys.json'), 'utf8'));

  const keys = expected.keys.map(([key]: readonly string[]) => {
    const item = replay.keys.get(toBinaryKey(Buffer.from(key ?? '', 'base64')));
    if (item === undefined) return [key];
    const { value, createRevision, modRevision, version, lease } = item;
    return [key, Buffer.from(value).toString('base64'), ...[createRevision, modRevision, version, lease].map(String)];
  });
  expect(replay.keys.revision).toBe(expected.revision);
  expect(replay.keys.size).toBe(expected.keys.length);
  expect(keys).toEqual(expected.keys);
});

const KEY = toBinaryKey(Buffer.from('k'));
const PUT = {
  type: 'put',
  key: KEY,
  value: Buffer.from('x'),
  lease: 0n,
  returnsPreviousValue: false,
  keepsValue: false,
  keepsLease: false,
} as const;

it('without the first entries, the revision of a change is the one that the next client gives', () => {
  const store = new PartialKeyStore();
  const isAsRead = (value: bigint) =>
    store.evaluateCondition({ target: 'modRevision', operator: '=', value, key: KEY, end: EMPTY_KEY });
  expect(isAsRead(50n)).toBe('assumed');
  expect(store.put(KEY, Buffer.from('x'), 7n)).toMatchObject({ revisionBefore: 50 });
  // Nobody can have read it before it was changed.
  expect(isAsRead(50n)).toBe(false);
  expect(isAsRead(60n)).toBe(true);
  // The lease was granted before.
  expect(store.revokeLease(7n)).toEqual([KEY]);
  expect(store.delete(KEY)).toMatchObject({ revisionBefore: 60 });
});

it('permissions change as in etcd, and the last administrator stays', () => {
  const message = (...texts: readonly string[]) =>
    Buffer.concat(texts.flatMap((text, i) => [Buffer.of((i + 1) * 8 + 2, text.length), Buffer.from(text)]));
  const root = { id: 1n, user: 'root', authRevision: 3 };
  const permissions = new AuthStore();
  permissions.applyAuthRequest(1011, message(), root);
  permissions.applyAuthRequest(1100, message('root'), root);
  permissions.applyAuthRequest(1104, message('root', 'root'), root);
  permissions.applyAuthRequest(1000, message(), root);
  permissions.applyAuthRequest(1101, message('root'), root);

  expect(permissions.findRefusal(PUT, root, new KeyStore())).toBeUndefined();
  expect(permissions.findRefusal(PUT, { ...root, user: 'ann' }, new KeyStore())).toBe('there is no user ann');

  // She may write a, but not k.
  const ann = { ...root, user: 'ann', authRevision: 99 };
  const permission = Buffer.concat([Buffer.of(0x08, 1, 0x12, 1), Buffer.from('a')]);
  const grant = Buffer.concat([message('writer'), Buffer.of(0x12, permission.length), permission]);
  permissions.applyAuthRequest(1100, message('ann'), root);
  permissions.applyAuthRequest(1200, message('writer'), root);
  permissions.applyAuthRequest(1104, message('ann', 'writer'), root);
  permissions.applyAuthRequest(1203, grant, root);
  const keys = new KeyStore();
  keys.grantLease(7n);
  const put = { ...PUT, key: toBinaryKey(Buffer.from('a')), lease: 7n };
  expect(permissions.findRefusal(put, ann, keys)).toBeUndefined();
  keys.put(KEY, PUT.value, 7n, 2);
  expect(permissions.findRefusal(put, ann, keys)).toBe('ann may not write "k"');
  expect(permissions.findRevokeRefusal(keys.listLeaseKeys(7n), ann)).toBe('ann may not write "k"');
  expect(permissions.findRevokeRefusal(keys.listLeaseKeys(7n), root)).toBeUndefined();
});

const HEADER = { id: 1n, user: '', authRevision: 0 };
/** What a log says about requests one after another. */
function refusals(replay: EtcdReplay, operations: readonly (Operation | OtherRequest)[], header = HEADER) {
  return operations.map((operation) => replay.apply({ header, operation }).refusal);
}

it('a transaction that reads a compacted or a later revision changes nothing', () => {
  const replay = new EtcdReplay({ keys: new KeyStore() });
  const readAt = (revision: bigint): Operation => ({
    type: 'transaction',
    compare: [],
    success: [PUT, { type: 'range', key: KEY, end: EMPTY_KEY, revision }],
    failure: [],
  });
  const compactThree: OtherRequest = { type: 'other', field: 7, data: Buffer.of(0x08, 3) };

  expect(refusals(replay, [PUT, PUT, compactThree, readAt(3n), readAt(2n), readAt(5n)])).toEqual([
    ...[undefined, undefined, undefined, undefined],
    'it reads revision 2, which was compacted or did not exist yet',
    'it reads revision 5, which was compacted or did not exist yet',
  ]);
  expect(replay.keys.revision).toBe(4);
});

it('a lease that is too long is not granted', () => {
  const replay = new EtcdReplay({ keys: new KeyStore() });
  // 9,000,000,001 seconds.
  const data = Buffer.of(0x08, 0x81, 0xb4, 0xc4, 0xc3, 0x21, 0x10, 7);

  expect(
    refusals(replay, [
      { type: 'other', field: 8, data },
      { ...PUT, lease: 7n },
    ]),
  ).toEqual([undefined, 'its lease had expired or been revoked']);
});

it('a condition with the value of another target compares with 0', () => {
  // The version must be 0, but 5 is given as the revision of the last change.
  const condition = Buffer.of(0x1a, 1, 0x6b, 0x30, 5);
  const transaction = Buffer.concat([Buffer.of(0x0a, condition.length), condition]);
  const request = decodeEtcdRequest(Buffer.concat([Buffer.of(0x32, transaction.length), transaction]));

  expect(request?.operation).toMatchObject({ compare: [{ target: 'version', operator: '=', value: 0n }] });
});
