import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findRemains } from '../../../src/inspect/salvage/find-remains.ts';
import { fixturePath } from '../../logfmt/logs.ts';

const DATA = fixturePath('etcd/kubernetes');

it.each(['.', 'member', 'member/wal'])('finds both the log and the database from %s', async (directory) => {
  const { databases, log } = await findRemains(join(DATA, directory), directory);
  expect(databases.map(({ path }) => path)).toEqual([join(DATA, 'member/snap/db')]);
  expect(log).toBeDefined();
});
