import { expect, it } from 'vitest';
import { describeIgnoredFlags } from '../../../src/cli/node/ignored-flags.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { member } from '../statuses.ts';

it('advises about the members, and removes learners and absent voters first', async () => {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2, 3, 4, 5] });
  const members = cluster.nodes.slice(2).map(({ id, name }) => member(id, name === 'node3' ? { part: 'learner' } : {}));
  const absent = cluster.nodes.filter(({ name }) => name === 'node4');
  const advise = (count: number) => describeIgnoredFlags(cluster, { count, basePort: undefined }, members, absent);

  expect(advise(3)).toBeUndefined();
  expect(advise(4)).toMatch(/with 3 nodes.*cluster add -n 1 /s);
  expect(advise(2)).toContain('cluster remove node3 --dir');
  expect(advise(1)).toContain('cluster remove node4 node3 --dir');
});
