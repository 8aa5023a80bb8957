import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { describe, expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { lossyProxy } from '../../support/lossy-proxy.ts';
import { RealCluster, shareCluster } from '../../support/real-cluster.ts';

const COMMANDS = 4_000;

/** How often the leader is killed. */
const KILLS = 4;

/** Each command succeeds only if all before it were applied, and if it is applied once. */
function* steps(): Generator<string> {
  for (let i = 1; i <= COMMANDS; i++)
    yield JSON.stringify({ op: 'cas', key: 'n', expect: i === 1 ? null : String(i - 1), value: String(i) });
}

it('a series of commands is applied once and in its order, while leaders are killed and answers are lost', async () => {
  const cluster = await RealCluster.start(3);
  const servers = await Promise.all(cluster.nodes.map((node) => lossyProxy(node.url, 7)));
  const client = createClient({ servers, timeoutMs: 60_000 });
  const responses: unknown[] = [];
  for await (const { response } of client.commands(steps())) {
    responses.push(JSON.parse(decodeUtf8(response)));
    if (responses.length % Math.floor(COMMANDS / KILLS) !== 1) continue;
    const leader = await cluster.leader();
    await cluster.kill(leader);
    cluster.restart(leader);
  }
  client.close();

  expect(responses).toHaveLength(COMMANDS);
  expect(responses.filter((response) => !isSwapped(response))).toEqual([]);
  expect(decodeUtf8(await cluster.client.query('get n'))).toContain(`"value":"${COMMANDS}"`);
});

describe('over HTTP', () => {
  const getCluster = shareCluster((atEnd) => RealCluster.start(3, undefined, { atEnd }));

  it('commands that arrive one by one are answered as they come, by any node', async () => {
    const cluster = getCluster();
    const leader = await cluster.leader();
    const follower = requirePresent(
      cluster.nodes.find(({ id }) => id !== leader.id),
      'follower',
    );
    for (const { url } of [leader, follower]) {
      const sending = request(`${url}/raft/commands`, { method: 'POST' });
      sending.write('put color blue\n');
      const lines = await linesOf(sending);
      expect(await lines()).toMatchObject({ response: expect.stringContaining('"ok":true') });
      sending.write('\nget col');
      sending.write('or\nget nothing\n');
      expect(await lines()).toMatchObject({ response: expect.stringContaining('"value":"blue"') });
      expect(await lines()).toMatchObject({ response: expect.stringContaining('"found":false') });
      sending.end(Buffer.alloc(3 * 1024 * 1024, 'x'));
      expect(await lines()).toMatchObject({ error: { code: 'too-large' } });
      expect(await lines()).toBeUndefined();
    }
  });

  it('a series that any node takes outlasts leadership transfers', async () => {
    const cluster = getCluster();
    const first = await cluster.leader();
    const [follower, second] = cluster.nodes.filter(({ id }) => id !== first.id);
    for (const node of [follower, first]) {
      await cluster.client.command('delete n');
      const sending = request(`${node?.url}/raft/commands`, { method: 'POST' });
      sending.end([...steps()].join('\n'));
      const lines = await linesOf(sending);
      const leaders = [second, first];
      for (let count = 1; count <= COMMANDS; count++) {
        expect(await lines()).toMatchObject({ response: expect.stringContaining('"swapped":true') });
        if (count % Math.floor(COMMANDS / 3) !== 1) continue;
        const next = leaders.shift();
        if (next !== undefined) await eventually('it leads', () => cluster.client.transferLeadership(nodeId(next.id)));
      }
      expect(leaders).toEqual([]);
      expect(await lines()).toBeUndefined();
    }
  });
});

function isSwapped(response: unknown): boolean {
  return typeof response === 'object' && response !== null && 'swapped' in response && response.swapped === true;
}

/** Reads the response line by line. */
async function linesOf(sending: ReturnType<typeof request>): Promise<() => Promise<unknown>> {
  const response = await new Promise<NodeJS.ReadableStream>((resolve) => sending.once('response', resolve));
  const lines = createInterface({ input: response })[Symbol.asyncIterator]();
  return async () => {
    const { value, done } = await lines.next();
    return done === true ? undefined : JSON.parse(value);
  };
}
