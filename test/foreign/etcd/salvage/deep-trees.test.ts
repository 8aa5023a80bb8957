import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { fixturePath } from '../../support/fixtures.ts';
import { renderSalvage } from '../../support/piped.ts';
import {
  countLevels,
  findTopId,
  listBranches,
  salvageTornCopy,
  type TornCopy,
  unpackTornCopy,
} from '../../support/torn-copy.ts';

const FIXTURES = fixturePath('etcd-deep-copies');

/** Decision 27 lists these limits. */
const KNOWN_LOSSES: Readonly<Record<string, readonly string[]>> = {
  'leaf-from-before-a-merge-four-levels.v8.br': ['key/359'],
  'compacted-after-its-last-revision.v8.br': ['key/202'],
};

const readCopy = (name: string) => unpackTornCopy(readFileSync(join(FIXTURES, name)));
const run = (copy: TornCopy) => salvageTornCopy(copy, temporaryDirectory());

it.each(readdirSync(FIXTURES))('reports each key that it does not recover from %s', async (name) => {
  const copy = readCopy(name);
  expect(countLevels(copy.database)).toBeGreaterThanOrEqual(name.includes('four-levels') ? 4 : 3);
  expect((await run(copy)).unreported.map(([key]) => key)).toEqual(KNOWN_LOSSES[name] ?? []);
});

it.each([
  ['intact', 0],
  ['intact', 2],
  ['intact-oldest-keys-deleted', 0],
  ['intact-oldest-keys-deleted', 2],
])('has no doubt about %s without %i meta pages', async (name, count) => {
  const copy = readCopy(`${name}.v8.br`);
  copy.database.fill(0, 0, count * copy.database.readUInt32LE(24));
  expect(await run(copy)).toMatchObject({ unreported: [], report: { doubtfulKeys: [], lostRanges: [] } });
});

it('does not take any middle branch for the top, although all of its parents are gone', async () => {
  const { database: intact, writes } = readCopy('intact.v8.br');
  const pageBytes = intact.readUInt32LE(24);
  const branches = listBranches(intact);
  const tops = branches.filter(({ levels }) => levels > 2);
  const middles = branches.filter(({ levels }) => levels === 2);
  expect(Math.min(tops.length, middles.length)).toBeGreaterThan(1);
  const topId = findTopId(intact);
  expect(tops.map(({ id }) => id)).toContain(topId);
  for (const middle of middles) {
    const database = Buffer.from(intact);
    for (const { id } of tops) database.fill(0, id * pageBytes, (id + 1) * pageBytes);
    intact.copy(database, topId * pageBytes, middle.id * pageBytes, (middle.id + 1) * pageBytes);
    database.writeUInt32LE(topId, topId * pageBytes);
    expect((await run({ database, writes })).unreported.length, `page ${middle.id}`).toBe(0);
  }
});

it('does not suggest dropping the keys that may have been deleted', async () => {
  const { report } = await run(readCopy('slow-copy.v8.br'));
  const text = renderSalvage(report, { output: 'rescued.db', report: 'report' });
  expect(text).toContain('The backup includes the keys that may have been deleted.');
  expect(text).not.toMatch(/--doubtful|known to be correct/);
});
