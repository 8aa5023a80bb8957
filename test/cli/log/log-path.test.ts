import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { resolveLogPath } from '../../../src/cli/log/find-log.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it('takes NODE.log in a cluster directory for that node, unless the file exists', async () => {
  const { dir } = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2] });
  writeFileSync(join(dir, 'node2.log'), '');
  const paths = await Promise.all([1, 2, 3].map((n) => resolveLogPath(join(dir, `node${n}.log`), undefined)));
  expect(paths).toEqual(['node1', 'node2.log', 'node3.log'].map((name) => join(dir, name)));
});
