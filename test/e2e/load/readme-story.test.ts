import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, readSection } from '../../docs/markdown.ts';
import { waitUntilCalm } from '../../support/calm.ts';
import { eventually } from '../../support/eventually.ts';
import { ReadmeStory } from '../../support/readme-story.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { raft, startInTest, unusedUrl } from '../commands/runner.ts';

/** Returns the arguments of the two commands that replace a host in the members guide, for local addresses without TLS. */
function readRecipe(replacements: Readonly<Record<string, string>>): readonly string[][] {
  const lines = blocksOf(readSection('docs/guides/members.md', 'Replace a host'))
    .map(({ text }) => text)
    .join('')
    .replaceAll('\\\n', '')
    .replace(/--tls \S+/, '')
    .trim()
    .split('\n');
  return lines.map((line) =>
    line
      .split(/ +/)
      .slice(1)
      .map((word) => replacements[word] ?? word),
  );
}

it('plays the README, and then replaces a host as the members guide says, without an alarm', async () => {
  await using cluster = await TestCluster.create('raft-data');
  const [cwd, env] = [dirname(cluster.dir), { LANG: 'C.UTF-8', RAFT_NODE_ELECTION_TIMEOUT_MS: '1000' }];

  await new ReadmeStory({ cwd, env, writes: 300 }).play();

  const [first, , old] = (await cluster.read()).nodes.map(({ url }) => url);
  const url = await unusedUrl();
  const [start = [], remove = []] = readRecipe({
    '/var/lib/raft': join(cwd, 'new-host'),
    '0.0.0.0:7600': new URL(url).host,
    'https://host-d:7600': url,
    'https://host-a:7600': first ?? '',
    'https://host-c:7600': old ?? '',
  });
  const remote = { cwd, env: { ...env, RAFT_SERVER: `${first},${old}` } };
  await startInTest([...start, '--election-timeout-ms=1000']).line(/this node is now a voter/);
  await waitUntilCalm(remote);
  const removal = await raft(remove, { env: { RAFT_SERVER: old ?? '' } });
  expect(removal.stderr).toMatch(new RegExp(`export RAFT_SERVER=\\S*${url}`));
  await eventually('the old node exits', async () => (await cluster.process('node3')).state === 'stopped');
  await waitUntilCalm(remote);
  expect((await raft(['status'], remote)).stdout).toMatch(
    /\n\n\S+ was removed\. Drop \S+ from your list of servers\.\n$/,
  );
});
