import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { KeyReplay } from '../../../src/foreign/hashicorp/key-replay.ts';
import { readStateFileKeys } from '../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import { readKeyState } from '../../../src/inspect/log/replay/log-replay.ts';
import { ForeignDetails, type RequestedChange } from '../../../src/inspect/model/foreign-entry.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');

async function sourceIn(name: string) {
  return createLogSource(await locateAnyLog(join(FIXTURES, name)));
}

async function historyOf(name: string, key: string, secrets?: SecretMasker) {
  const { changes } = await readKeyHistory(await sourceIn(name), key, { secrets });
  return (await collect(changes)) as ForeignKeyChange[];
}

describe('the history of a key in etcd', () => {
  it('has what Kubernetes did, when about, and through which member', async () => {
    const changes = await historyOf('etcd/kubernetes', '/registry/pods/default/web-1');
    expect(changes.map(({ index, revision, member, change }) => [index, revision, member, change])).toEqual([
      ['12', '5', 'm1', 'created: Pod, nginx:1.25, Pending'],
      ['13', '6', 'm1', 'phase: Pending -> Running'],
      ['28', '19', 'm1', 'DELETED'],
    ]);
    expect(changes.map(({ time, timeIs }) => [time?.slice(0, 16), timeIs])).toEqual(
      Array(3).fill(['2026-12-23T22:02', 'about']),
    );
  });

  it('has the attempts that failed, with their reasons', async () => {
    expect(await historyOf('etcd/kubernetes', '/registry/pods/default/web-0')).toMatchObject([
      { index: '10', refusal: null },
      { index: '11', refusal: null },
      { index: '26', op: 'put', revision: null, refusal: 'its condition was false' },
      { index: '27', op: 'delete', revision: null, refusal: 'its condition was false' },
    ]);
    expect(await historyOf('etcd/kubernetes', 'secret/x')).toMatchObject([
      { caller: 'ann', change: 'not changed: ann may not write "secret/x"' },
    ]);
  });

  it('masks a secret, also its last value when it is deleted', async () => {
    const [created] = await historyOf('etcd/kubernetes', '/registry/secrets/default/db', new SecretMasker(true));
    expect(created).toMatchObject({ change: 'created (masked)', after: '(masked)' });
  });

  it('only assumes that the first condition held, if the first entries are gone', async () => {
    const changes = await historyOf('etcd/restored', 'k1');
    expect(changes.map(({ index, revision, change }) => [index, revision, change])).toEqual([
      ['6', null, 'written: "new", if its condition held'],
      ['7', null, 'not changed: its condition was false'],
      ['8', null, 'written: "third"'],
    ]);
  });
});

it('the history of a key in Consul has its changes', async () => {
  const changes = await historyOf('raft-boltdb/consul.db', 'config/2');
  expect(changes.map(({ op, change }) => [op, change])).toEqual([
    ['put', 'created: "value2"'],
    ['delete', 'DELETED'],
  ]);
});

describe('the keys of etcd', () => {
  const all = () => true;
  const textsOf = (items: Iterable<{ readonly key: string; readonly value: Uint8Array | string }>) =>
    [...items].map(({ key, value }) => [key, typeof value === 'string' ? value : decodeUtf8(value)]);

  it('after an entry are those that the log leads to', async () => {
    const { index, items } = await readKeyState(await sourceIn('etcd/kubernetes'), {
      at: 35n,
      needsValue: all,
    });
    expect(index).toBe(35n);
    expect(textsOf(items).filter(([key]) => key?.startsWith('config/'))).toEqual([
      ['config/a', 'one'],
      ['config/b', 'three'],
    ]);
  });

  it('are the same in the log, beside it and in a backup', async () => {
    const source = await sourceIn('etcd/kubernetes');
    const last = textsOf((await readKeyState(source, { needsValue: all })).items);
    // The state beside the log is that after entry 61, so this replays the log from its beginning.
    const before = textsOf((await readKeyState(source, { at: 60n, needsValue: all })).items);
    const saved = await readStateFileKeys(join(FIXTURES, 'etcd/kubernetes/member/snap/db'), all);
    expect(before).toEqual(last.filter(([key]) => key !== 'end'));
    expect(textsOf(saved?.items ?? [])).toEqual(last);
    expect(textsOf((await readStateFileKeys(join(FIXTURES, 'etcd/backup.db'), all))?.items ?? [])).not.toEqual([]);
  });

  it('are unknown where the log begins with a restored state that is not there', async () => {
    const source = await sourceIn('etcd/restored');
    await expect(readKeyState(source, { needsValue: all })).rejects.toMatchObject({ code: 'unsupported' });
  });
});

it('behind damage, no write is said to have failed because of what is missing', async () => {
  await using dir = await TempDir.make();
  await cp(join(FIXTURES, 'etcd/kubernetes'), dir.path, { recursive: true });
  const log = join(dir.path, 'member/wal/0000000000000000-0000000000000000.wal');
  const bytes = await readFile(log);
  // In entry 12, which creates web-1.
  const at = bytes.indexOf('web-1');
  bytes[at] = 0;
  await writeFile(log, bytes);
  const read = async () =>
    readKeyHistory(createLogSource(await locateAnyLog(dir.path)), '/registry/pods/default/web-1');
  expect(await collect((await read()).changes)).toMatchObject([
    { index: '0', revision: '5', change: 'created: Pod, nginx:1.25, Pending', refusal: null },
    { revision: '6', change: 'phase: Pending -> Running', refusal: null },
    { revision: '19', change: 'DELETED', refusal: null },
  ]);
  // Without the database, nothing supplies the missing entry.
  await rm(join(dir.path, 'member/snap/db'));
  const history = await read();

  expect(history.indexAfterLastGap).toBe(13n);
  expect(await collect(history.changes)).toMatchObject([
    { index: '13', change: 'written: Pod, nginx:1.25, Running, if its condition held', refusal: null },
    { index: '28', change: 'DELETED', refusal: null },
  ]);
});

it('in a compacted log of Consul, a condition on a key that no entry has shown counts as true', () => {
  const replay = new KeyReplay({ isComplete: false, needsValue: () => true });
  const apply = (index: bigint, change: RequestedChange) => {
    const payload = { kind: 'foreign', shownKind: 'command', description: '', changes: [change] } as const;
    const foreign = new ForeignDetails(() => payload, 0);
    return replay.apply({ offset: 0, index, term: 1n, command: new Uint8Array(), foreign });
  };
  const swap = { op: 'cas', key: 'k', value: 'x', ifIndex: 50n };

  expect(apply(100n, swap).changes[0]?.describe().text).toBe('written: "x"');
  expect(apply(101n, swap)).toMatchObject({ changes: [], refusal: 'its condition was false' });
  expect(apply(102n, { op: 'delete', key: 'other', value: '' }).changes).toHaveLength(1);
});
