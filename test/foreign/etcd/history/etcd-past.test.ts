import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import type { LogLocation } from '../../../../src/inspect/log/locate.ts';
import { readStateAt, type StateQuery } from '../../../../src/inspect/log/replay/read-state.ts';
import { valueToText } from '../../../../src/inspect/model/key-state.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { readKeyHistory } from '../../../../src/inspect/tools/history/blame.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { locateDamagedEtcd } from '../../support/damaged-etcd.ts';
import { fixturePath, unpackFixture } from '../../support/fixtures.ts';

async function open(member: string, backup?: string): Promise<LogLocation> {
  const directory = temporaryDirectory();
  unpackFixture('etcd/ambiguous.tar.br', directory);
  const location = await locateAnyLog(join(directory, member));
  return backup === undefined ? location : { ...location, backups: [{ name: backup, path: join(directory, backup) }] };
}

async function readValues(location: LogLocation, moment: Partial<StateQuery> = {}) {
  const { items } = await readStateAt(location, { needsValue: () => true, ...moment });
  return Object.fromEntries([...items].map(({ key, value }) => [key, valueToText(value)]));
}

async function blame(location: LogLocation, key: string) {
  const rows = [];
  for await (const row of (await readKeyHistory(createLogSource(location), key)).changes) rows.push(row);
  return rows;
}

describe('a request that looks like the one that made a revision', () => {
  it.each([
    ['denied-put', 24n],
    ['failed-swap', 17n],
  ])('does not date the revision: %s', async (member, at) => {
    const location = await open(member);
    await expect(readValues(location, { at })).rejects.toMatchObject({ code: 'unsupported' });
    expect(await readValues(location, { revision: 5 })).toMatchObject({ a: '1' });
    expect((await blame(location, 'a'))[0]).toMatchObject({ index: '0', revision: '5', caller: null });
  });

  it('is not listed beside that revision', async () => {
    expect(await blame(await open('lock'), 'l')).toMatchObject(['5', '6', '7', '8'].map((revision) => ({ revision })));
  });
});

it('a log that has lost its end is continued by its database', async () => {
  const location = await locateAnyLog(fixturePath('etcd/end-lost'));
  const replay = await createLogSource(location).replay({ goal: 'changes', includesSavedRevisions: true });
  const revisions = [];
  for await (const batch of replay.batches) revisions.push(...batch.flatMap(({ effect }) => effect.revision ?? []));
  expect(revisions).toEqual(Array.from({ length: 42 }, (_, i) => i + 2));
});

describe('the state of a log that starts at entry 1', () => {
  it('comes from the database behind damage', async () => {
    const intact = await locateAnyLog(fixturePath('etcd/kubernetes'));
    const damaged = await locateDamagedEtcd();
    for (const at of [11n, 56n]) expect(await readValues(damaged, { at })).toEqual(await readValues(intact, { at }));
    await expect(readValues(damaged, { at: 12n })).rejects.toMatchObject({ code: 'damaged' });
  });

  it('is not that of the last entry if the log has lost its end', async () => {
    const location = await locateAnyLog(fixturePath('etcd/end-lost'));
    await expect(readValues(location, { at: 55n })).rejects.toMatchObject({
      code: 'damaged',
      suggestions: expect.arrayContaining([expect.stringContaining('for revisions 1 to 43')]),
    });
    const { note } = await readStateAt(location, { needsValue: () => false, at: new Date('2100-01-01') });
    expect(note).toContain(` and ${(await readStateAt(location, { needsValue: () => false })).index}.`);
  });
});

describe('a restored member', () => {
  it('does not continue from its backup at the index of the old log', async () => {
    expect(await readValues(await open('restored', 'restored-from.db'))).toEqual({
      b: '0',
      c: '0',
      x: 'new',
      y: 'new',
    });
  });

  it('refuses a later backup of the old cluster', async () => {
    const reading = readValues(await open('restored', 'abandoned.db'), { revision: 5 });
    await expect(reading).rejects.toMatchObject({ message: expect.stringContaining('before and after a restore') });
  });
});

it('says that a restored log without its database lacks earlier changes', async () => {
  const { note } = await readKeyHistory(createLogSource(await locateAnyLog(fixturePath('etcd/restored'))), 'a');
  expect(note).toContain('Earlier changes are missing');
});
