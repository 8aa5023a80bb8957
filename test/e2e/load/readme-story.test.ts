import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { ReadmeStory } from '../../support/readme-story.ts';
import { TestCluster } from '../commands/cluster-runner.ts';

it('shows a failover under load and a shrink, as the README does', async () => {
  await using cluster = await TestCluster.create('raft-data');
  const env = { LANG: 'C.UTF-8', RAFT_NODE_ELECTION_TIMEOUT_MS: '1000' };

  await new ReadmeStory({ cwd: dirname(cluster.dir), env, writes: 300 }).play();

  expect((await cluster.leader()).name).toMatch(/^node[123]$/);
});
