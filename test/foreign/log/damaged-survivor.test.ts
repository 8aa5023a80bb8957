// The member `newer` of a real etcd has entry 22, and the intact `behind` has entry 16. However `newer` is damaged, the
// advice must not drop its writes without saying so.

import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { diffLogs } from '../../../src/inspect/tools/report/diff.ts';
import {
  chooseRecoverySource,
  type ExaminedLog,
  examineLog,
} from '../../../src/inspect/tools/report/recovery-source.ts';
import { toSlashPath } from '../../../src/lib/sys/platform/files.ts';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const WAL = 'member/wal/0000000000000000-0000000000000000.wal';
const DATABASE = 'member/snap/db';
const PAGE_BYTES = 4096;
const END_OF_ENTRY_22 = 2640;
const BEHIND = fixturePath('etcd/lagging/m3');

type Damage = (member: string) => void;

function edit(file: string, change: (bytes: Buffer) => Buffer): Damage {
  return (member) => writeFileSync(join(member, file), change(readFileSync(join(member, file))));
}

function replaceInDatabase(before: string, after: string): Damage {
  return edit(DATABASE, (bytes) => Buffer.from(bytes.toString('latin1').replaceAll(before, after), 'latin1'));
}

const removeLog: Damage = (member) => rmSync(join(member, 'member/wal'), { recursive: true });

const zeroDatabase = edit(DATABASE, (bytes) => bytes.fill(0));

const LOG_DAMAGE: readonly (readonly [string, Damage])[] = [
  ['missing', removeLog],
  ['all zeros', edit(WAL, (bytes) => bytes.fill(0))],
  ['zeros from a sector on', edit(WAL, (bytes) => bytes.fill(0, 1536))],
  ['garbage from a sector on', edit(WAL, (bytes) => bytes.fill(1, 1536))],
];

/** Breaks the key of the record at revision 14. */
const damageLastRecord = replaceInDatabase('\x0e_\0\0\0\0\0\0\0\0', '\x0e?\0\0\0\0\0\0\0\0');

const DATABASE_DAMAGE: readonly (readonly [string, Damage])[] = [
  ['meta pages', edit(DATABASE, (bytes) => bytes.fill(0, 0, 2 * PAGE_BYTES))],
  ['last record', damageLastRecord],
];

function createNewer(...damages: Damage[]): string {
  const member = join(temporaryDirectory(), 'newer');
  cpSync(fixturePath('etcd/lagging/m1'), member, { recursive: true });
  for (const damage of damages) damage(member);
  return member;
}

async function examine(name: string): Promise<ExaminedLog> {
  return await examineLog({ name, location: await locateAnyLog(name), writerStatus: 'none' });
}

function toLearner(log: ExaminedLog): ExaminedLog {
  return { ...log, name: 'learner', outcome: { ok: true, advice: [], ...log.outcome, isLearner: true } };
}

async function chooseAmong(logs: readonly ExaminedLog[], withoutLog: readonly string[] = []) {
  const differences = diffLogs(logs, {});
  let step = await differences.next();
  while (step.done !== true) step = await differences.next();
  return await chooseRecoverySource(logs, step.value, withoutLog);
}

async function choose(...members: string[]) {
  const withoutLog = members.filter((member) => !existsSync(join(member, WAL)));
  const logs = await Promise.all(members.filter((member) => !withoutLog.includes(member)).map(examine));
  return await chooseAmong(logs, withoutLog);
}

it.each(LOG_DAMAGE)('restores the intact database if the log is %s', async (_, damage) => {
  const newer = createNewer(damage);
  for (const choice of [await choose(BEHIND, newer), await choose(newer)])
    expect(choice).toMatchObject({ best: { log: newer, isRestore: true }, rescue: undefined });
});

it.each(LOG_DAMAGE.flatMap(([log, a]) => DATABASE_DAMAGE.map(([part, b]) => [log, part, a, b] as const)))(
  'salvages if the log is %s and the database has lost its %s',
  async (_, part, ...damages) => {
    const newer = createNewer(...damages);
    const [compared, alone] = [await choose(BEHIND, newer), await choose(newer)];

    expect(compared).toMatchObject({ newerServers: [newer], rescue: { isKnownNewest: part !== 'meta pages' } });
    for (const { rescue } of [compared, alone]) expect(rescue?.steps.join()).toContain('raft log salvage');
  },
);

it('rebuilds from an intact log only if that shows every applied entry as committed', async () => {
  const dropLastCommit = edit(WAL, (bytes) => bytes.fill(0, END_OF_ENTRY_22));
  const complete = await choose(createNewer(damageLastRecord));
  const member = createNewer(damageLastRecord, dropLastCommit);
  const trailing = await choose(member);

  expect(complete.rescue?.steps.join()).toContain('rebuild its database');
  expect(trailing.rescue?.steps.join()).toContain('raft log salvage');
  expect((await examine(member)).outcome?.advice.join()).toContain('applied only once it has a quorum');
});

it('finds the database in a copy of `member` that has no log', async () => {
  const copy = join(temporaryDirectory(), 'copy');
  renameSync(join(createNewer(removeLog), 'member'), copy);

  const { best } = await choose(BEHIND, copy);
  expect(best).toMatchObject({
    log: copy,
    command: expect.stringContaining(`snapshot restore ${toSlashPath(copy)}/snap/db `),
  });
});

it('needs no salvage of an unreadable member if a majority is intact, but does not count a copy twice', async () => {
  const unreadable = createNewer(removeLog, zeroDatabase);

  expect(await choose(unreadable, createNewer(), BEHIND)).toMatchObject({ newerServers: [], rescue: undefined });
  expect((await choose(unreadable, createNewer(), createNewer())).newerServers).toEqual([unreadable]);
});

it('refuses to rank a database of another cluster', async () => {
  await expect(choose(fixturePath('etcd/kubernetes'), createNewer(removeLog))).rejects.toThrow('no member in common');
});

it('warns if a database without a log lists other members', async () => {
  const changed = createNewer(removeLog, replaceInDatabase('9e85cc091d4d15bb', '9e85cc091d4d15bc'));

  expect((await choose(BEHIND, changed)).warnings?.join()).toContain('list different members');
  expect((await choose(BEHIND, createNewer(removeLog))).warnings?.join()).not.toContain('list different members');
});

it('prefers a voter to a learner only if it has as many commits', async () => {
  const [voter, behind] = [await examine(createNewer()), await examine(BEHIND)];
  const learner = toLearner(voter);

  expect((await chooseAmong([learner, voter])).best?.log).toBe(voter.name);
  expect((await chooseAmong([behind, learner])).best?.log).toBe('learner');
});

it('does not count a learner toward an intact majority', async () => {
  const unreadable = createNewer(removeLog, zeroDatabase);
  const logs = [await examine(createNewer()), toLearner(await examine(BEHIND))];

  expect((await chooseAmong(logs, [unreadable])).newerServers).toEqual([unreadable]);
});

it('salvages all members instead of rebuilding one, if an unreadable member may be newer', async () => {
  const [rebuildable, unreadable] = [createNewer(damageLastRecord), createNewer(removeLog, zeroDatabase)];
  const { rescue } = await choose(rebuildable, unreadable);

  expect(rescue?.steps.join()).toContain(`raft log salvage ${toSlashPath(unreadable)} ${quoteShellArg(rebuildable)} `);
});

describe("a member with another cluster's database", () => {
  const swapDatabase = edit(DATABASE, () => readFileSync(join(fixturePath('etcd/kubernetes'), DATABASE)));
  /** Lowers the database's last entry from 61 to 20, with which etcd would start. */
  const lowerIndex = replaceInDatabase('consistent_index\0\0\0\0\0\0\0\x3d', 'consistent_index\0\0\0\0\0\0\0\x14');

  it.each([
    ['ahead of', [swapDatabase]],
    ['behind', [swapDatabase, lowerIndex]],
  ])('is neither restored nor continued with if that is %s its log', async (_, damages) => {
    const mixedUp = createNewer(...damages);

    for (const { best, rescue } of [await choose(BEHIND, mixedUp), await choose(mixedUp)]) {
      expect(best?.log).not.toBe(mixedUp);
      expect(rescue?.steps.filter((step) => step.startsWith('  '))).toEqual([
        `  mv ${toSlashPath(mixedUp)}/member/snap/db ${toSlashPath(mixedUp)}/member/db.other`,
        `  mv ${toSlashPath(mixedUp)}/member/wal ${toSlashPath(mixedUp)}/member/wal.other`,
      ]);
    }
  });

  it('gets no advice to move files if the examined log was already moved aside', async () => {
    const member = join(createNewer(swapDatabase), 'member');
    renameSync(join(member, 'wal'), join(member, 'wal.old'));

    expect((await examine(join(member, 'wal.old'))).outcome?.advice.join()).not.toContain('.other');
  });

  it('does not keep an intact member with the same entries from being chosen', async () => {
    const [mixedUp, intact] = [createNewer(swapDatabase), createNewer()];

    expect(await choose(mixedUp, intact)).toMatchObject({
      best: { log: intact },
      rescue: undefined,
      damagedServers: [mixedUp],
    });
  });
});

it('warns if the chosen member has no database, because its log lacks what a restore brought', async () => {
  expect((await choose(fixturePath('etcd/restored'))).warnings?.join()).toContain('has no database');
  expect((await choose(BEHIND)).warnings).toEqual([]);
});
