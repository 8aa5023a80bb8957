import { describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { hasReleaseHistory, loadRelease, startedByOld } from '../../support/old-release.ts';
import { type RealNode, shareCluster, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';

/** The key of the writes that need a later release. */
const REFUSED_KEY = 'refused';

describe.runIf(hasReleaseHistory).each([
  ['0.1.0', 'this version'],
  ['this version', '0.1.0'],
])('a follower of %s and a leader of %s', (version) => {
  let follower: RealNode;
  const getCluster = shareCluster(async (atEnd) => {
    const old = await loadRelease('0.1.0');
    const [member, first] = version === 'this version' ? [THIS_PROGRAM, old.program] : [old.program, THIS_PROGRAM];
    const cluster = await startedByOld(old, first, atEnd);
    follower = await cluster.join(member);
    return cluster;
  });

  it('refuse what the store would misread', async () => {
    const cluster = getCluster();
    expect((await cluster.leader()).id).not.toBe(follower.id);
    const post = (path: string, body: string) => fetch(`${follower.url}/raft/${path}`, { method: 'POST', body });

    expect((await post('command', 'put "my key" v')).status).toBe(400);
    const lines = (await (await post('commands', 'put a 1\r\nput b 2\r\nput "c c" 3\r\n')).text()).trim().split('\n');

    expect(lines).toEqual([
      expect.stringContaining('"ok'),
      expect.stringContaining('"ok'),
      expect.stringContaining('quotes'),
    ]);
    // What a follower forwards is no text any more, so the leader leaves it alone. The last release forwards the CR, too.
    const end = version === 'this version' ? '' : '\r';
    const items = JSON.parse(decodeUtf8(await cluster.client.query('{"op":"list"}'))).items;
    expect(items.filter(({ key }: { readonly key: string }) => key !== REFUSED_KEY)).toMatchObject([
      { key: 'a', value: `1${end}` },
      { key: 'b', value: `2${end}` },
    ]);
  });

  it('refuse locks, transactions and leases, and the node of 0.1.0 is named as the one to upgrade', async () => {
    const servers = getCluster().nodes.map(({ url }) => url);
    // That release does not tell other nodes its name.
    const name = version === 'this version' ? 'node1' : follower.url;
    const put = `kv put ${REFUSED_KEY} 1`;

    for (const line of ['lock x -- true', `kv txn --put ${REFUSED_KEY}=1`, `${put} --ttl 5`, `${put} --keep-alive`]) {
      const ended = await raft(line.split(' '), { env: { RAFT_SERVER: servers.join() } });
      expect(ended).toMatchObject({
        code: 78,
        stderr: expect.stringContaining(`: ${name} must be upgraded`),
      });
    }
  });
});
