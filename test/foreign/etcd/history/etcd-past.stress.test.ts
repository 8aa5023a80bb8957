import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { locateRevisions } from '../../../../src/foreign/etcd/system.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import type { LogLocation } from '../../../../src/inspect/log/locate.ts';
import { readKeyAt, readStateAt } from '../../../../src/inspect/log/replay/read-state.ts';
import type { KeyState } from '../../../../src/inspect/model/key-state.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { readKeyHistory } from '../../../../src/inspect/tools/history/blame.ts';
import { fixturePath, unpackFixture } from '../../support/fixtures.ts';

const ALL = { needsValue: () => true };

let directory: string;
let member: LogLocation;
let withBackups: LogLocation;

const toBackup = (name: string) => ({ name, path: join(directory, name) });
const hash = (data: string | Uint8Array) => createHash('sha256').update(data).digest('hex');

/** The expected digests were computed in this way from the events that a watch on the real etcd reported. */
function digest({ items }: KeyState): string {
  const lines = [...items].map(({ key, value, revision }) => `${key} ${hash(value)} ${revision}`);
  return hash(lines.sort().join('\n')).slice(0, 16);
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'raft-past-'));
  unpackFixture('etcd/purged-history.tar.br', directory);
  member = await locateAnyLog(join(directory, 'm1'));
  withBackups = { ...member, backups: [toBackup('backup-2.db'), toBackup('backup-1.db')] };
});

afterAll(() => rmSync(directory, { recursive: true }));

describe('an etcd whose first log files are purged', () => {
  it.each([
    ['the oldest revision of a backup before the log', { revision: 787 }, '5582afb1908fef29'],
    ['a revision that only a backup and the log give', { revision: 4_000 }, '62a5a7204296143b'],
    ['the oldest revision of its database', { revision: 4_522 }, 'a6f14dd8661656ed'],
    ['the oldest entry that a backup covers', { at: 3_698n }, '5841779f72e56ff7'],
    ['an entry between a backup and its database', { at: 5_000n }, 'b4e1f3d395be9109'],
  ])('has the state at %s', async (_, moment, expected) => {
    expect(digest(await readStateAt(withBackups, { ...ALL, ...moment }))).toBe(expected);
  });

  it('has the state two entries back without a backup', async () => {
    expect(digest(await readStateAt(member, { ...ALL, at: 6_801n }))).toBe('d2c175e0d20c2291');
  });

  it.each([{ revision: 786 }, { revision: 1_626 }, { at: 3_100n }])(
    'names what is known instead of %o',
    async (moment) => {
      await expect(readStateAt(withBackups, { ...ALL, ...moment })).rejects.toMatchObject({
        code: 'unsupported',
        message: expect.stringContaining('It is known for revisions 787 to 1625, and 3073 to 5612.'),
      });
    },
  );

  it('has a single key that did not change from a gap until the next backup', async () => {
    const [item] = (await readKeyAt(withBackups, '/app/services/ns-3/item-9', { ...ALL, revision: 2_000 })).items;
    expect(hash(item?.value ?? '')).toMatch(/^21d7c4911b24dd92/);
  });

  it('does not take the value in an older backup for that in a gap', async () => {
    const reading = readKeyAt(withBackups, '/app/services/ns-26/item-9', { ...ALL, revision: 2_000 });
    await expect(reading).rejects.toMatchObject({ code: 'unsupported' });
  });

  it('has a single key that the log wrote before any known state', async () => {
    const [item] = (await readKeyAt(member, '/app/pods/ns-17/item-12', { ...ALL, at: 3_130n })).items;
    expect(hash(item?.value ?? '')).toMatch(/^3df55a618501e535/);
  });

  it('lists the changes of a key from all sources, each once', async () => {
    const history = await readKeyHistory(createLogSource(withBackups), '/app/services/ns-0/item-7');
    const rows = [];
    for await (const change of history.changes) rows.push(change);
    expect(rows).toMatchObject([
      { index: '0', revision: '798', op: 'delete' },
      { index: '4001', revision: '3327', op: 'put', member: 'm1' },
      { index: '5654', revision: '4674', op: 'put' },
    ]);
  });

  it('has its last state without its database, from a backup and the log', async () => {
    cpSync(join(directory, 'm1/member/wal'), join(directory, 'm2/member/wal'), { recursive: true });
    const location = { ...(await locateAnyLog(join(directory, 'm2'))), backups: [toBackup('backup-2.db')] };
    expect(digest(await readStateAt(location, ALL))).toBe('7a66b67fe755d4e5');
  });

  it('refuses the backup of another cluster', async () => {
    const backups = [{ name: 'other.db', path: fixturePath('etcd/backup.db') }];
    await expect(readStateAt({ ...member, backups }, { ...ALL, revision: 30 })).rejects.toMatchObject({
      message: expect.stringContaining('are from different clusters'),
    });
  });
});

describe('a backup alone', () => {
  it('has every change since its compaction', async () => {
    const { path, name } = toBackup('backup-1.db');
    expect(digest(await readStateAt(locateRevisions(path, name), ALL))).toBe('90647dbce86b768f');
  });
});
