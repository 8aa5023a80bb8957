import { cp, readdir, readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ConsulReplay } from '../../../src/foreign/hashicorp/consul/replay.ts';
import { Table, UndoJournal } from '../../../src/foreign/hashicorp/consul/tables.ts';
import { HashicorpReplay } from '../../../src/foreign/hashicorp/program-replay.ts';
import { readStateFileKeys } from '../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import type { ForeignKeyChange } from '../../../src/inspect/log/foreign/key-history.ts';
import { readKeyState } from '../../../src/inspect/log/replay/log-replay.ts';
import type { KeyState } from '../../../src/inspect/model/key-state.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { readKeyHistory } from '../../../src/inspect/tools/history/blame.ts';
import { toBytes } from '../../../src/lib/bytes.ts';
import { collect, TempDir } from '../../inspect/temp-dir.ts';
import { unpackFixture } from '../support/fixtures.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');
const CONSUL = join(FIXTURES, 'consul-kv');
const all = () => true;

async function sourceIn(path: string) {
  return createLogSource(await locateAnyLog(path));
}

/** As `GET /v1/kv/?recurse` shows the keys. */
function asConsul({ items }: KeyState) {
  return [...items].map(({ key, value, revision, properties }) => {
    const { lockIndex = 0, flags = 0, session } = properties ?? {};
    return {
      LockIndex: Number(lockIndex),
      Key: key,
      Flags: Number(flags),
      Value: Buffer.from(toBytes(value)).toString('base64'),
      ...(session === undefined ? {} : { Session: session }),
      ModifyIndex: revision,
    };
  });
}

describe('the keys of Consul', () => {
  it('are those of the server, from its snapshot and from the first entry on', async () => {
    const keys: readonly { readonly CreateIndex: number }[] = JSON.parse(
      await readFile(join(CONSUL, 'keys.json'), 'utf8'),
    );
    const expected = keys.map(({ CreateIndex: _, ...key }) => key);
    await using dir = await TempDir.make();
    await cp(CONSUL, dir.path, { recursive: true });
    await rm(join(dir.path, 'raft/snapshots'), { recursive: true });

    expect(asConsul(await readKeyState(await sourceIn(CONSUL), { needsValue: all }))).toEqual(expected);
    expect(asConsul(await readKeyState(await sourceIn(dir.path), { needsValue: all }))).toEqual(expected);
  });

  it('are the same in a snapshot and after the entry that it ends with', async () => {
    const source = await sourceIn(CONSUL);
    await using dir = await TempDir.make();
    await cp(join(CONSUL, 'raft/raft.db'), join(dir.path, 'raft.db'));
    const replayed = await readKeyState(await sourceIn(dir.path), { at: 24n, needsValue: all });
    const saved = asConsul(await readKeyState(source, { at: 24n, needsValue: all }));

    expect(saved).toEqual(asConsul(replayed));
    expect(saved).toContainEqual(expect.objectContaining({ Key: 'locks/deploy', LockIndex: 1 }));
  });

  it('are known where a snapshot and the log meet, if the first entries are gone', async () => {
    const source = await sourceIn(join(FIXTURES, 'consul'));
    const stateAt = async (at?: bigint) => asConsul(await readKeyState(source, { at, needsValue: all })).length;

    expect(await stateAt()).toBe(90);
    expect(await stateAt(90n)).toBe(79);
    expect(await stateAt(40n)).toBe(30);
    await expect(stateAt(70n)).rejects.toThrow('so the state is only known from index 84 on');
  });

  it('are not said to be known from a snapshot that is damaged', async () => {
    await using dir = await TempDir.make();
    await cp(join(FIXTURES, 'consul'), dir.path, { recursive: true });
    const snapshots = join(dir.path, 'raft/snapshots');
    const newest = (await readdir(snapshots)).find((name) => name.includes('-84-')) ?? '';
    await truncate(join(snapshots, newest, 'state.bin'), 500);

    await expect(readKeyState(await sourceIn(dir.path), { at: 101n, needsValue: all })).rejects.toMatchObject({
      message: expect.stringContaining('there is no complete state next to it'),
      suggestions: [expect.stringContaining('raft log verify')],
    });
  });
});

it.each([
  ['consul', 5, 'app/config', { revision: 7 }],
  ['nomad', 1, 'nomad/jobs/web', { revision: 13, words: '52 bytes' }],
  ['vault', 33, 'core/audit', { revision: undefined, words: '90 bytes' }],
])('the keys in a backup of %s can be read', async (program, count, key, item) => {
  const state = await readStateFileKeys(join(FIXTURES, `backups/${program}.snap`), all);
  const items = [...(state?.items ?? [])];
  expect(items).toHaveLength(count);
  expect(items.find((each) => each.key === key)).toMatchObject(item);
});

describe('the history of a key in Consul', () => {
  const historyOf = async (key: string, secrets?: SecretMasker) => {
    const { changes } = await readKeyHistory(await sourceIn(CONSUL), key, { secrets });
    return (await collect(changes)) as ForeignKeyChange[];
  };
  const wordsOf = async (key: string) => (await historyOf(key)).map(({ index, change }) => `${index} ${change}`);

  it('says why a write did nothing', async () => {
    expect(await wordsOf('config/db')).toEqual([
      '7 created: "one"',
      '8 not changed: it already had this value',
      '9 "one" -> "two"',
      '10 not changed: its condition was false',
      '25 "two" -> "four"',
      '26 not changed: its condition was false (check-not-exists "locks/deploy")',
    ]);
  });

  it('names the sessions that held its lock, and why they ended', async () => {
    expect(await wordsOf('locks/deploy')).toEqual([
      '21 created: "host-1", locked by session 9226ce3b "deploy" of node web-1',
      '22 not changed: another session holds the lock',
      '23 not changed: its session does not hold the lock',
      '27 released, because session 9226ce3b "deploy" of node web-1 was invalidated: it expired or was destroyed',
      '35 "host-1" -> "host-3", locked by session 2505eab2 of node web-1',
      '36 released',
    ]);
    const ends = await Promise.all(['other', 'web', 'node'].map((name) => historyOf(`locks/${name}`)));
    expect(ends.map(([, deleted]) => deleted?.change)).toEqual([
      'DELETED, because session 93125026 of node web-1 was invalidated: check "ping" was critical',
      'DELETED, because session 5546cfbd of node web-1 was invalidated: service "web" was deregistered',
      'DELETED, because session 2505eab2 of node web-1 was invalidated: the node was deregistered',
    ]);
  });

  it('has no secrets for people, also not in the value that replaced one', async () => {
    expect(await historyOf('app/db_password', new SecretMasker(true))).toMatchObject([
      { change: 'created (masked)', before: null, after: '(masked)' },
      { change: 'changed (masked)', before: '(masked)', after: '(masked)' },
    ]);
  });

  it("shows values although their entries have the caller's token", async () => {
    await using dir = await TempDir.make();
    unpackFixture('hashicorp-servers.tar.br', dir.path);
    const source = await sourceIn(join(dir.path, 'consul-acl'));
    const { changes } = await readKeyHistory(source, 'config/db', { secrets: new SecretMasker(true) });
    expect((await collect(changes)).map(({ after }) => after)).toEqual(['one', 'two', null, 'four']);
  });

  it('does not guess what the missing first entries decide', async () => {
    const replay = new HashicorpReplay({ isComplete: false, needsValue: all });
    const words: Record<string, string> = {};
    for await (const { item } of (await sourceIn(CONSUL)).read()) {
      if (item.type === 'problem' || item.frame.index < 16n) continue;
      // The session of `locks/deploy` was created by entry 19.
      if (item.frame.index === 19n) continue;
      for (const { key, describe } of replay.apply(item.frame).changes) {
        const { text: what, suffix } = describe();
        words[`${item.frame.index} ${key}`] = [what, suffix].filter(Boolean).join(', ');
      }
    }
    expect(words).toMatchObject({
      '16 app/tmp/': 'DELETED, if it existed',
      '21 locks/deploy': 'written: "host-1", locked by session 9226ce3b, if it was free',
      '27 locks/deploy':
        'released or DELETED, if it held the lock, because session 9226ce3b was invalidated: it expired or was destroyed',
    });
  });
});

it('an unknown operation has no effect, even if it is named like a property of every object', () => {
  const replay = new ConsulReplay({ isComplete: true, needsValue: all });
  const fields = new Map([['Op', toBytes('constructor')]]);
  expect(replay.apply({ type: 2, fields }, 1n)).toEqual({ changes: [] });
});

it('a failed transaction changes neither which rows are unknown nor which are known to be deleted', () => {
  const journal = new UndoJournal();
  const table = new Table(journal, false);
  table.markPrefixDeleted('app/');
  table.set('app/unknown', undefined);
  journal.commit();

  table.markPrefixDeleted('app/');
  table.set('app/deleted', {});
  journal.rollBack();
  expect([table.get('app/unknown'), table.get('app/deleted')]).toEqual([undefined, null]);
});
