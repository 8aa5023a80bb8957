// A script that removed a member called "leader" must not hit the current leader when it runs again.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { Config } from '@oclif/core';
import { expect, it, onTestFinished } from 'vitest';
import { rejectFormerLeaderName } from '../../../src/cli/members/arguments.ts';
import { fetchClusterView } from '../../../src/client/admin/cluster-view.ts';
import { ClusterRemove } from '../../../src/commands/cluster/remove.ts';
import { ConfigAdd } from '../../../src/commands/config/add.ts';
import { ConfigPromote } from '../../../src/commands/config/promote.ts';
import { ConfigRemove } from '../../../src/commands/config/remove.ts';
import { ConfigSet } from '../../../src/commands/config/set.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { ROOT } from '../../docs/markdown.ts';
import { statsWith } from '../../operate/health/reports.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { member, statusOf } from '../statuses.ts';

const config = await Config.load({ root: ROOT, userPlugins: false, devPlugins: false });

/** Serves the reports of a leader that has heard from node 7, called "leader". */
async function serveLeader({ name = 'node1', learnerIds = [] as string[] } = {}) {
  const ports = await reservePorts(1);
  const { dir, clusterId, nodes } = await createCluster(temporaryDirectory(), { machine: 'kv', ports });
  const { id, url } = requirePresent(nodes[0], 'the node');
  const members = [member(id, { url }), ...learnerIds.map((each) => member(each, { url: null, part: 'learner' }))];
  const status = statusOf(id, { name, clusterId, members });
  const stats = statsWith({ contacts: [{ id: nodeId('7'), name: 'leader', fromMs: 0, toMs: 0 }] });
  const server = createServer((request, response) =>
    response.end(JSON.stringify(request.url === PATHS.stats ? { status, stats } : status)),
  ).listen(ports[0], '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return { dir, id, url };
}

it.each([
  ['config remove', 'leader', ConfigRemove],
  ['config remove', 'node1,leader', ConfigRemove],
  ['config add', 'leader', ConfigAdd],
  ['config promote', 'leader', ConfigPromote],
  ['config set', 'leader', ConfigSet],
  ['config set', 'node1 --learner leader', ConfigSet],
  ['cluster remove', 'leader', ClusterRemove],
])('%s %s is refused while a former member of that name is remembered', async (_, line, Command) => {
  const { dir, id } = await serveLeader();

  await expect(new Command([...line.split(' '), '--dir', dir], config).run()).rejects.toMatchObject({
    code: 'usage',
    message: '"leader" was the name of node 7, which is no longer a member. Nothing was changed.',
    suggestions: [`For the current leader, use its ID: ${id}`],
  });
});

it.each([
  ['it comes with an address', 'leader=http://127.0.0.1:1', {}],
  ['a new member has the name', 'leader', { name: 'leader' }],
  ['the node is still a member', 'leader', { learnerIds: ['7'] }],
])('"leader" is accepted if %s', async (_, operand, cluster) => {
  const { url } = await serveLeader(cluster);
  const view = await fetchClusterView({ servers: [url], localCluster: undefined, credentials: undefined }, 1);

  await expect(rejectFormerLeaderName(view, [operand])).resolves.toBeUndefined();
});
