import { cpSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findRemains } from '../../../../src/foreign/etcd/cli/find-remains.ts';
import { salvage } from '../../../../src/foreign/etcd/salvage/salvage.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { fixturePath } from '../../support/fixtures.ts';

const DATA = fixturePath('etcd/kubernetes');

it.each(['.', 'member', 'member/wal'])('finds both the log and the database from %s', async (directory) => {
  const { databases, log } = await findRemains(join(DATA, directory), directory);
  expect(databases.map(({ name }) => name)).toEqual([join(DATA, 'member/snap/db')]);
  expect(log).toBeDefined();
});

it('finds the database through a link to the log', async () => {
  const link = join(temporaryDirectory(), 'wal');
  symlinkSync(join(DATA, 'member/wal'), link, 'junction');
  const path = realpathSync(join(DATA, 'member/snap/db'));
  expect((await findRemains(link, link)).databases).toMatchObject([{ path }]);
});

it('finds the database in a data directory that is itself named wal', async () => {
  const data = join(temporaryDirectory(), 'wal');
  cpSync(DATA, data, { recursive: true });
  expect((await findRemains(data, data)).databases).toMatchObject([{ name: join(data, 'member/snap/db') }]);
});

it('does not confirm the values of a database by that same database', async () => {
  const member = fixturePath('etcd/end-lost/member');
  const countUnchecked = async (...paths: string[]) => {
    const inputs = await Promise.all(paths.map((path) => findRemains(path, path)));
    const output = join(temporaryDirectory(), 'rescued.db');
    return (await salvage(inputs, { output, dropsDoubtful: false, mayLackUsers: true })).uncheckedCount;
  };
  expect(await countUnchecked(`${member}/wal`)).toBe(16);
  expect(await countUnchecked(`${member}/wal`, `${member}/./snap/db`)).toBe(16);
});
