// Fills a real etcd, and reads back what a recovery must preserve.

import { createHash } from 'node:crypto';
import { expect } from 'vitest';
import type { Etcd } from '../../interop/etcd.ts';

interface Header {
  readonly cluster_id: string;
  readonly member_id: string;
  readonly revision: string;
}

interface KeyValue {
  readonly key: string;
  readonly value?: string;
}

export function encodeBase64(data: string | Uint8Array): string {
  return Buffer.from(data).toString('base64');
}

export async function put(
  etcd: Etcd,
  key: string | Uint8Array,
  value: string | Uint8Array,
  lease = '0',
): Promise<void> {
  await etcd.call('kv/put', { key: encodeBase64(key), value: encodeBase64(value), lease });
}

/** Writes enough for two levels of branch pages and for overflow pages, with changes before and after a compaction. */
export async function writeHistory(etcd: Etcd): Promise<void> {
  for (let batch = 0; batch < 6; batch++) {
    const success = Array.from({ length: 100 }, (_, i) => ({
      requestPut: { key: encodeBase64(`app/${batch}/${i}`), value: encodeBase64(`value ${batch}/${i} `.repeat(90)) },
    }));
    await etcd.call('kv/txn', { success });
  }
  for (const ID of ['1', '2', '9223372036854775807']) {
    await etcd.call('lease/grant', { ID, TTL: 7200 + ID.length });
    await put(etcd, `leased/${ID}`, 'held', ID);
  }
  await put(etcd, 'app/0/0', 'changed before the compaction');
  await etcd.call('kv/deleterange', { key: encodeBase64('app/1/1'), range_end: encodeBase64('app/1/3') });
  await put(
    etcd,
    'large',
    Uint8Array.from({ length: 100_000 }, (_, i) => i % 251),
  );
  await etcd.call('kv/compaction', { revision: (await readHeader(etcd)).revision, physical: true });
  await put(etcd, 'app/0/0', 'changed after the compaction');
  await put(etcd, 'app/1/1', 'created again');
  await etcd.call('kv/deleterange', { key: encodeBase64('app/2/2') });
  await etcd.call('lease/revoke', { ID: '2' });
  await put(etcd, Uint8Array.of(0xff, 0, 0xfe), 'binary key');
  await put(etcd, 'empty', '');
}

export async function readHeader(etcd: Etcd): Promise<Header> {
  return (await etcd.call<{ header: Header }>('kv/range', { key: 'AA==' })).header;
}

/** Returns all keys with their revisions, versions and leases. Values are hashed, to keep a failure readable. */
export async function readKeys(etcd: Etcd): Promise<readonly KeyValue[]> {
  const { kvs = [] } = await etcd.call<{ kvs?: KeyValue[] }>('kv/range', { key: 'AA==', range_end: 'AA==' });
  return kvs.map(({ key, value = '', ...rest }) => ({
    ...rest,
    key: atob(key),
    value: createHash('sha256').update(value).digest('hex'),
  }));
}

/** Returns the keys, the leases, and the members without their IDs, which a recovery may change. */
export async function readState(etcd: Etcd): Promise<object> {
  const keys = await readKeys(etcd);
  const { leases = [] } = await etcd.call<{ leases?: { ID: string }[] }>('lease/leases');
  const ttls: Record<string, string> = {};
  for (const { ID } of leases)
    ttls[ID] = (await etcd.call<{ grantedTTL: string }>('lease/timetolive', { ID })).grantedTTL;
  const { members } = await etcd.call<{ members: { name: string; peerURLs: string[] }[] }>('cluster/member/list');
  return { keys, ttls, members: members.map(({ name, peerURLs }) => `${name}=${peerURLs}`).sort() };
}

/** Checks that a recovered member serves what `readState` returned earlier, and that it accepts writes. */
export async function expectRecovered(etcd: Etcd, before: object): Promise<void> {
  expect(await readState(etcd)).toEqual(before);
  await put(etcd, 'probe', 'written');
  expect(await etcd.call('kv/deleterange', { key: encodeBase64('probe') })).toMatchObject({ deleted: '1' });
}

/** Checks the flags of a restore that keep old members from joining, and clients from trusting their caches. */
export async function expectFenced(etcd: Etcd, before: Header): Promise<void> {
  const after = await readHeader(etcd);
  expect(after.cluster_id).not.toBe(before.cluster_id);
  expect(Number(after.revision)).toBeGreaterThan(1e9);
  await expect(etcd.call('kv/range', { key: 'AA==', revision: before.revision })).rejects.toThrow('compacted');
}
