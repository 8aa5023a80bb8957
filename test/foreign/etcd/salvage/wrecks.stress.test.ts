import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { DAMAGE_NAMES, LOG_STATES } from '../../support/etcd-wrecker.ts';
import { unpackFixture } from '../../support/fixtures.ts';
import { judgeWreck, type Trial } from '../../support/salvage-judge.ts';

const sources = temporaryDirectory(afterAll);
const [single, cluster] = [join(sources, 'single'), join(sources, 'cluster')];

beforeAll(() => unpackFixture('etcd/wreck-sources.tar.br', sources));

const judge = (trial: Trial) => judgeWreck(trial, temporaryDirectory());

it.each(DAMAGE_NAMES)('reports each key that is wrong after this damage: %s', async (damage) => {
  for (const source of [single, cluster])
    for (const [seed, log] of [...LOG_STATES, 'none' as const].entries()) {
      const trial = { source, seed, damage, log };
      expect((await judge(trial)).faults, JSON.stringify(trial)).toEqual([]);
    }
});

it.each([
  ['a leaf in place of the top page', { seed: 692, damage: 'lost pages', log: 'damaged' }],
  ['a last leaf that ends within a transaction', { seed: 2583, damage: 'lost sectors', log: 'none' }],
  ['old users above a newer tree', { seed: 2193, damage: 'lost sectors', log: 'none' }],
  ['old users above a newer tree that has the last revision', { seed: 5223, damage: 'lost sectors', log: 'none' }],
] as const)('is not misled by %s', async (_, trial) => {
  expect((await judge({ source: single, ...trial })).faults).toEqual([]);
});

it('has no doubt about an intact tree whose meta pages are lost', async () => {
  for (const source of [single, cluster]) {
    const result = await judge({ source, seed: 0, damage: 'meta pages', log: 'none' });
    expect(result).toMatchObject({ faults: [], exposedCount: 0, needlessDoubtCount: 0 });
    expect(result.rightKeys).toHaveLength(result.trueCount);
  }
});

it.each(['deleted', 'lost pages', 'cut file', 'several'] as const)(
  'is complete with a purged log and a backup that it reaches, whatever happened to the database: %s',
  async (damage) => {
    const result = await judge({ source: cluster, seed: 1, damage, log: 'intact', hasBackup: true });
    expect(result).toMatchObject({ faults: [], undetectedCount: 0, isComplete: true, exposedCount: 0 });
    expect(result.rightKeys).toHaveLength(result.trueCount);
  },
);

it('is complete with nothing but a log that starts at entry 1', async () => {
  const result = await judge({ source: single, seed: 0, damage: 'deleted', log: 'intact' });
  expect(result).toMatchObject({ faults: [], undetectedCount: 0, isComplete: true });
});

it('gives every key that survives in one of three damaged members', async () => {
  const members = ['m1', 'm2', 'm3'];
  let filledCount = 0;
  for (const damage of ['zeroed pages', 'zeroed sectors', 'cut file', 'free list'] as const) {
    const trial = { source: cluster, seed: 2, damage, log: 'none' } as const;
    const together = await judge({ ...trial, members });
    expect(together.faults).toEqual([]);
    for (const member of members) {
      const { rightKeys } = await judge({ ...trial, members: [member] });
      expect(together.rightKeys).toEqual(expect.arrayContaining([...rightKeys]));
      filledCount += together.rightKeys.length - rightKeys.length;
    }
  }
  expect(filledCount).toBeGreaterThan(0);
});

it('has a judge that notices a key that is missing without a report', async () => {
  const source = temporaryDirectory();
  cpSync(single, source, { recursive: true });
  const truth = JSON.parse(readFileSync(join(source, 'truth.json'), 'utf8'));
  truth.changes.push(['/planted', 5, 5, 1, '0', '']);
  writeFileSync(join(source, 'truth.json'), JSON.stringify(truth));
  const { faults } = await judge({ source, seed: 0, damage: 'meta pages', log: 'none' });
  expect(faults).toEqual(['nothing in place of /planted,5,5,1,0,']);
});
