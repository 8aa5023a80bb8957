import { Pool } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import type { NodeReport } from '../../../src/client/protocol/schema.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { loadLastRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, type RealNode, STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

const ROUNDS = 10;
const WORKERS = { ann: 12, bob: 4 };

it('clients of a follower keep their names and read their writes, beside the last release', async (context) => {
  requireReleaseHistory(context);
  const { program } = await loadLastRelease();
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const cluster = await RealCluster.start(3, authority, { ...STEADY_LEADER, program });
  const old = await cluster.leader();
  const [first = expect.unreachable(), second = expect.unreachable()] = cluster.nodes.filter((node) => node !== old);
  for (const node of [first, second]) {
    await cluster.stop(node);
    cluster.restart(node);
    await cluster.leader();
  }

  async function connect(name: string, { url }: RealNode) {
    const file = await authority.issueFile(name, { name, role: 'write', hosts: [], days: 1 });
    const pool = new Pool(url, { connect: new Credentials([file]).client });
    onTestFinished(() => pool.destroy());
    return async (path: string, body?: string) => {
      const response = await pool.request({ path, method: body === undefined ? 'GET' : 'PUT', body: body ?? null });
      const text = await response.body.text();
      expect(response.statusCode, text).toBe(200);
      return text;
    };
  }

  async function loadThrough(follower: RealNode, key: string): Promise<void> {
    const leader = await cluster.leader();
    const runClient = async ([client, count]: [string, number]) => {
      const name = `${client}-${key}`;
      const send = await connect(name, follower);
      const runWorker = async (_: unknown, worker: number) => {
        for (let round = 0; round < ROUNDS; round++) {
          await Promise.all([send(`/kv/${key}`, name), send(`/kv/${name}/${worker}`, `${round}`)]);
          expect(await send(`/kv/${name}/${worker}`)).toBe(`${round}`);
        }
      };
      await Promise.all(Array.from({ length: count }, runWorker));
    };
    const listClients = async (node: RealNode) => {
      const { traffic }: NodeReport = JSON.parse(await (await connect(`${key}-${node.name}`, node))('/raft/stats'));
      return traffic?.clients.map(({ name }) => name) ?? [];
    };
    await Promise.all(Object.entries(WORKERS).map(runClient));

    expect((await listClients(follower)).find((name) => name.endsWith(key))).toBe(`ann-${key}`);
    expect((await listClients(leader)).filter((name) => name.endsWith(key) || name === follower.id)).toEqual([]);
    const { stdout } = await raft(['log', 'blame', key, leader.dataDir, '--json']);
    const writes = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(writes).toHaveLength(ROUNDS * (WORKERS.ann + WORKERS.bob));
    expect(writes.filter(({ caller, after }) => caller !== after)).toEqual([]);
  }

  await loadThrough(first, 'old-leader');
  await cluster.client.transferLeadership(nodeId(second.id));
  await loadThrough(first, 'both-new');
  await loadThrough(old, 'old-follower');
});
