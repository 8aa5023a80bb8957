import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findRemains } from '../../../../src/foreign/etcd/cli/find-remains.ts';
import { salvage } from '../../../../src/foreign/etcd/salvage/salvage.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { fixturePath } from '../../support/fixtures.ts';

const WAL = '0000000000000000-0000000000000000.wal';

/** From this offset on, the next leader overwrites the five entries `lost/…`. */
const END_OF_TERM_2 = 1864;

it('leaves out what a leader wrote without a majority', async () => {
  const [member, output] = [temporaryDirectory(), join(temporaryDirectory(), 'out.db')];
  writeFileSync(join(member, WAL), readFileSync(fixturePath(`etcd/deposed/wal/${WAL}`)).fill(0, END_OF_TERM_2));
  const report = await salvage([await findRemains(member, member)], {
    output,
    dropsDoubtful: false,
    mayLackUsers: true,
  });
  expect(report.uncommitted.map(({ first, last }) => last - first + 1n)).toEqual([5n]);
  expect(report.certainCount).toBe(3);
  expect(readFileSync(output).includes('lost/')).toBe(false);
});
