import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createLogTable } from '../../../src/cli/log/log-table.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { expectVerdictsOfDiff, locate } from '../../inspect/tools/browse/table-verdicts.ts';
import { fixturePath, unpackFixture } from '../support/fixtures.ts';

it.each([
  ['etcd/overwritten/m1', 'etcd/overwritten/m3'],
  ['etcd/lagging/m1', 'etcd/lagging/m3'],
  ['etcd/deposed', 'etcd/other'],
])('has the verdicts of log diff on %s and %s', async (...names) => {
  const paths = names.map((name) => fixturePath(name));
  expect(await expectVerdictsOfDiff(await createLogTable(await locate(paths)), paths)).toContain('committed');
});

it.each([
  ['nomad-diverged/n1', 'nomad-diverged/n3', 'nomad-diverged/n1-snapshot-only'],
  ['consul-split/newest', 'consul-split/behind', 'consul-split/recovered'],
])('has the verdicts of log diff on %s and the other servers', async (...names) => {
  await using dir = await TempDir.make();
  unpackFixture('hashicorp-servers.tar.br', dir.path);
  const paths = names.map((name) => join(dir.path, name));
  expect(await expectVerdictsOfDiff(await createLogTable(await locate(paths)), paths)).toContain('missing');
});
