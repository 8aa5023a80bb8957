import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, describe, expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import type { ClientOptions } from '../../src/client/client-types.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { RaftError, type RaftErrorCode } from '../../src/lib/errors.ts';
import { COMMAND_BYTES_MAX, RESPONSE_BYTES_MAX } from '../../src/lib/limits.ts';
import type { Role } from '../../src/raft/core/effects.ts';
import { logIndex, type NodeId, nodeId, term } from '../../src/raft/model/brands.ts';
import type { RaftService, ServiceMember } from '../../src/raft/service.ts';
import { fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';
import { eventually } from '../support/eventually.ts';
import { silentAddress } from '../support/silent-address.ts';

const COMMAND = encodeUtf8('put a 1');
/** Ends a request that would otherwise hang, in milliseconds. */
const PATIENCE_MS = 60_000;

/** Long enough for every server that listens to answer, also on a busy machine. In milliseconds. */
const ANSWERS_MS = 2_000;

const BIG_ID = '18446744073709551615';

const closing: (() => unknown)[] = [];

afterAll(async () => {
  for (const close of closing.reverse()) await close();
});

/** A node of a cluster, as a client sees it, whose layer below the API is told what to answer. */
class Node {
  role: Role = 'follower';
  leaderId: NodeId | null = null;
  leaderUrl: string | null = null;
  term = 1;
  failure: RaftErrorCode | undefined;
  readonly commands: string[] = [];
  readonly queries: string[] = [];
  /** Addresses of the members, as the node's status has them. */
  memberUrls: readonly string[] = [];
  url = '';
  /** How often it was asked for its status. */
  statuses = 0;
  stop: () => Promise<void> = async () => {};
  readonly id: NodeId;

  constructor(id: string) {
    this.id = nodeId(id);
  }

  async start(): Promise<this> {
    const node = await startNode({ identity: identity(this.id), service: this.#service() });
    this.url = node.url;
    this.stop = () => node.stop();
    closing.push(() => node.stop());
    return this;
  }

  async isAskedForStatus(times: number): Promise<void> {
    await eventually('it is asked for its status', () => (this.statuses >= times ? true : undefined));
  }

  #service(): RaftService {
    const fail = () => {
      if (this.failure !== undefined) throw new RaftError(this.failure, 'It was told to fail.');
    };
    return fakeService({
      command: async (command) => {
        this.commands.push(decodeUtf8(command));
        fail();
        return { index: logIndex(7), term: term(3), response: encodeUtf8(`from ${this.id}`) };
      },
      query: async (query, consistency) => {
        this.queries.push(`${consistency} ${decodeUtf8(query)}`);
        fail();
        return encodeUtf8(`from ${this.id}`);
      },
      changeConfiguration: async () => ({ index: logIndex(8) }),
      status: () => {
        this.statuses++;
        return {
          ...IDLE_STATUS,
          id: this.id,
          name: `node${this.id}`,
          role: this.role,
          term: term(this.term),
          leaderId: this.leaderId,
          leaderUrl: this.leaderUrl,
          members: this.memberUrls.map(memberAt),
        };
      },
    });
  }
}

function memberAt(url: string, position: number): ServiceMember {
  const id = nodeId(String(position + 1));
  const unknown = { isHeard: null, matchIndex: null, incarnation: null };
  return { id, url, part: 'voter', ...unknown };
}

async function cluster(...ids: readonly string[]): Promise<readonly [Node, Node, Node]> {
  const [one = '1', two = '2', three = '3'] = ids;
  return Promise.all([new Node(one).start(), new Node(two).start(), new Node(three).start()]);
}

function elect(leader: Node, nodes: readonly Node[], inTerm = 1): void {
  for (const node of nodes) {
    node.role = node === leader ? 'leader' : 'follower';
    node.leaderId = leader.id;
    node.leaderUrl = leader.url;
    node.term = inTerm;
  }
}

function clientOf(
  servers: readonly (Node | string)[],
  timeoutMs = PATIENCE_MS,
  options: Omit<ClientOptions, 'servers'> = {},
) {
  const client = createClient({
    servers: servers.map((server) => (typeof server === 'string' ? server : server.url)),
    timeoutMs,
    ...options,
  });
  closing.push(() => client.close());
  return client;
}

/** A server that is no node of ours. */
async function startServer(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing.push(() => {
    server.closeAllConnections();
    return new Promise((resolve) => server.close(resolve));
  });
  const { port } = server.address() as AddressInfo;
  return `http://127.0.0.1:${port}`;
}

/** An address where nobody listens. */
async function deadAddress(): Promise<string> {
  const { url, close } = await silentAddress();
  closing.push(close);
  return url;
}

describe('a command', () => {
  it('goes to the leader, wherever that stands in the list, and once', async () => {
    const nodes = await cluster();
    elect(nodes[2], nodes);
    const result = await clientOf(nodes).command(COMMAND);
    expect({ ...result, response: decodeUtf8(result.response) }).toEqual({
      index: 7,
      term: 3,
      response: 'from 3',
    });
    expect(nodes.map((node) => node.commands.length)).toEqual([0, 0, 1]);
  });

  it('may be text, as a query may', async () => {
    const node = await new Node('1').start();
    elect(node, [node]);
    const client = clientOf([node]);
    await client.command('put a ü');
    await client.query('get a');
    expect([node.commands, node.queries]).toEqual([['put a ü'], ['linearizable get a']]);
  });

  it('goes to the only server that is named, which forwards it', async () => {
    const nodes = await cluster();
    elect(nodes[2], nodes);
    expect(decodeUtf8((await clientOf([nodes[0]]).command(COMMAND)).response)).toBe('from 1');
  });

  it('passes over servers that are dead or hang', async () => {
    const nodes = await cluster();
    elect(nodes[2], nodes);
    const hanging = await startServer(() => {});
    const client = clientOf([await deadAddress(), hanging, ...nodes]);
    expect(decodeUtf8((await client.command(COMMAND)).response)).toBe('from 3');
  });

  it('follows the leader to another server after a change', async () => {
    const nodes = await cluster();
    elect(nodes[0], nodes);
    const client = clientOf(nodes);
    await client.command(COMMAND);
    elect(nodes[1], nodes, 2);
    nodes[0].failure = 'not-leader';
    expect(decodeUtf8((await client.command(COMMAND)).response)).toBe('from 2');
    await nodes[1].stop();
    elect(nodes[2], nodes, 3);
    // A question to everyone takes long enough to notice that the connection to the old leader has ended.
    await client.statusAll();
    expect(decodeUtf8((await client.command(COMMAND)).response)).toBe('from 3');
  });

  it('leaves a leader that hangs once another one leads', async () => {
    const nodes = await cluster();
    let isFirst = true;
    const hanging = await startServer((request, response) => {
      if (request.url !== '/raft/status' || !isFirst) return;
      isFirst = false;
      response.end(JSON.stringify({ ...IDLE_STATUS, clusterId: 'cluster-a', role: 'leader', term: 2 }));
    });
    // Without another leader it would wait there until the end.
    const client = clientOf([hanging, ...nodes], PATIENCE_MS, { serverTimeoutMs: PATIENCE_MS });
    const result = client.command(COMMAND);
    await nodes[0].isAskedForStatus(2);
    elect(nodes[0], nodes, 3);
    expect(decodeUtf8((await result).response)).toBe('from 1');
  });

  it('goes to the leader of the highest term where two say that they lead', async () => {
    const nodes = await cluster();
    elect(nodes[2], nodes, 5);
    nodes[0].role = 'leader';
    nodes[0].term = 4;
    expect(decodeUtf8((await clientOf(nodes).command(COMMAND)).response)).toBe('from 3');
  });

  it('waits while there is no leader, and is sent when there is one', async () => {
    const nodes = await cluster();
    const result = clientOf(nodes).command(COMMAND);
    await nodes[1].isAskedForStatus(2);
    elect(nodes[1], nodes);
    expect(decodeUtf8((await result).response)).toBe('from 2');
  });

  it.each(['no-leader', 'not-leader', 'unreachable', 'stopping', 'too-many'] as const)(
    'is sent again after "%s", which says that it was not done',
    async (code) => {
      const nodes = await cluster();
      elect(nodes[0], nodes);
      nodes[0].failure = code;
      const result = clientOf(nodes).command(COMMAND);
      await eventually('it is sent', () => (nodes[0].commands.length > 0 ? true : undefined));
      nodes[0].failure = undefined;
      expect(decodeUtf8((await result).response)).toBe('from 1');
      expect(nodes[0].commands.length).toBeGreaterThan(1);
    },
  );

  it.each(['bad-request', 'too-large'] as const)('is not sent again after "%s"', async (code) => {
    const nodes = await cluster();
    elect(nodes[0], nodes);
    nodes[0].failure = code;
    const client = clientOf(nodes, PATIENCE_MS);
    await expect(client.command(COMMAND)).rejects.toMatchObject({ code });
    expect(nodes.map((node) => node.commands.length)).toEqual([1, 0, 0]);
  });

  it('fails at once where nobody listens at any address', async () => {
    const servers = [await deadAddress(), await deadAddress()];
    // A client that waited for its time to pass would never end here.
    await expect(clientOf(servers, 2 ** 30).command(COMMAND)).rejects.toMatchObject({
      code: 'unreachable',
      message: 'None of the 2 nodes answered.',
    });
  });

  it('is refused before it is sent where it is empty or too large', async () => {
    const client = clientOf([await deadAddress()]);
    await expect(client.command(new Uint8Array(0))).rejects.toMatchObject({ code: 'bad-request' });
    await expect(client.command(new Uint8Array(COMMAND_BYTES_MAX + 1))).rejects.toMatchObject({
      code: 'too-large',
    });
  });

  it('can be called off while it waits for a leader', async () => {
    const nodes = await cluster();
    const controller = new AbortController();
    const result = clientOf(nodes).command(COMMAND, { signal: controller.signal });
    controller.abort();
    await expect(result).rejects.toMatchObject({
      code: 'stopping',
      message: 'The request was cancelled. Nothing was written.',
    });
  });
});

describe('a query', () => {
  it('goes to the leader unless it may be stale, and then to the first server that answers', async () => {
    const nodes = await cluster();
    elect(nodes[2], nodes);
    const client = clientOf([await deadAddress(), ...nodes]);
    expect(decodeUtf8(await client.query(encodeUtf8('get a')))).toBe('from 3');
    expect(decodeUtf8(await client.query(encodeUtf8('get a'), { consistency: 'stale' }))).toBe('from 1');
    expect(nodes.map((node) => node.queries)).toEqual([['stale get a'], [], ['linearizable get a']]);
  });

  it('is asked again elsewhere where no answer comes, because it changes nothing', async () => {
    const nodes = await cluster();
    elect(nodes[1], nodes, 1);
    let isFirst = true;
    const dying = await startServer((request, response) => {
      if (request.url === '/raft/status' && isFirst) {
        response.end(JSON.stringify({ ...IDLE_STATUS, clusterId: 'cluster-a', role: 'leader', term: 9 }));
        return;
      }
      isFirst = false;
      request.socket.destroy();
    });
    expect(decodeUtf8(await clientOf([dying, ...nodes]).query(encodeUtf8('get a')))).toBe('from 2');
  });

  it('fails at once where the machine does not understand it', async () => {
    const nodes = await cluster();
    elect(nodes[0], nodes);
    nodes[0].failure = 'machine-error';
    await expect(clientOf(nodes).query(encodeUtf8('?'))).rejects.toMatchObject({ code: 'machine-error' });
  });

  it('can be called off while it waits for a leader', async () => {
    const nodes = await cluster();
    const controller = new AbortController();
    const result = clientOf(nodes).query(encodeUtf8('get a'), { signal: controller.signal });
    controller.abort();
    await expect(result).rejects.toMatchObject({ code: 'stopping', message: 'The request was cancelled.' });
  });

  it('takes no answer without end', async () => {
    const endless = await startServer((request, response) => {
      if (request.url === '/raft/status')
        response.end(JSON.stringify({ ...IDLE_STATUS, clusterId: 'cluster-a', role: 'leader' }));
      else response.end(Buffer.alloc(RESPONSE_BYTES_MAX + 1));
    });
    await expect(clientOf([endless]).query(encodeUtf8('q'))).rejects.toMatchObject({ code: 'too-large' });
  });
});

describe('the status of servers', () => {
  it('is had from each directly, without a leader, in the order of the list', async () => {
    const nodes = await cluster(BIG_ID);
    const stranger = await startServer((_, response) => void response.writeHead(200).end('<html>'));
    const reports = await clientOf([...nodes, await deadAddress(), stranger]).statusAll();
    expect(reports.map((report) => (report.type === 'status' ? report.status.id : report.type))).toEqual([
      BIG_ID,
      '2',
      '3',
      'silent',
      'no-status',
    ]);
  });

  it('of one server is its own view, or an error', async () => {
    const [node] = await cluster(BIG_ID);
    const client = clientOf([node]);
    expect(await client.status(node.url)).toMatchObject({
      id: BIG_ID,
      clusterId: 'cluster-a',
      machine: 'kv',
    });
    await expect(client.status(await deadAddress())).rejects.toMatchObject({ code: 'unreachable' });
    const stranger = await startServer((_, response) => void response.writeHead(404).end());
    await expect(client.status(stranger)).rejects.toMatchObject({ code: 'unsupported' });
    const hanging = await startServer(() => {});
    await expect(client.status(hanging, { timeoutMs: 50 })).rejects.toMatchObject({
      message: expect.stringMatching(/timed out after \d+ ms/),
    });
  });
});

describe('the leader', () => {
  it('is named by itself, also where it does not stand in the list', async () => {
    const nodes = await cluster('1', '2', BIG_ID);
    elect(nodes[2], nodes, 4);
    const leader = { id: BIG_ID, name: `node${BIG_ID}`, url: nodes[2].url, term: 4 };
    expect(await clientOf(nodes).leader()).toEqual(leader);
    expect(await clientOf([nodes[0]]).leader()).toEqual(leader);
  });
});

// These wait until time is up, so they wait together. How many servers have answered by then depends on the machine; how
// they are counted is tested in survey.test.ts.
describe.concurrent('without a leader that answers', () => {
  it('a command is not sent any more once time is up, and then certainly was not done', async () => {
    const [follower, leader] = await cluster();
    follower.leaderId = leader.id;
    const hanging = await startServer(() => {});
    // Less than the time that servers have for their status: nothing is asked after the end.
    await expect(clientOf([hanging, follower], 200).command(COMMAND)).rejects.toMatchObject({
      // On a busy machine nobody may have answered in so short a time.
      code: expect.stringMatching(/^(no-leader|unreachable)$/),
      message: expect.stringMatching(/of 2 addresses answered.*Nothing was written\.$/),
    });
    expect(follower.commands).toEqual([]);
  });

  it('a command is given up in time without a leader, with a sentence that says how many servers answer', async () => {
    const nodes = await cluster();
    await expect(clientOf([...nodes, await deadAddress()], ANSWERS_MS).command(COMMAND)).rejects.toMatchObject({
      code: 'no-leader',
      message: expect.stringMatching(/^No leader within 2 s: \d of 4 addresses answered.* Nothing was written\.$/),
    });
    expect(nodes.flatMap((node) => node.commands)).toEqual([]);
  });

  it('a query is given up in time, with a sentence that speaks of a read: there is nothing that was not done', async () => {
    const nodes = await cluster();
    await expect(clientOf(nodes, ANSWERS_MS).query(encodeUtf8('get a'))).rejects.toMatchObject({
      code: 'no-leader',
      message: expect.stringMatching(/^No leader within 2 s: \d of 3 addresses answered[^.]*\.$/),
    });
    const hanging = await startServer(() => {});
    const stale = clientOf([hanging], 200).query(encodeUtf8('get a'), { consistency: 'stale' });
    // No leader is needed for that, so that none is missing.
    await expect(stale).rejects.toMatchObject({
      code: 'unreachable',
      message: 'No node answered within 0.2 s: 0 of 1 address answered.',
    });
  });

  it('the leader is given up in time where the address that a node names hangs, or is none', async () => {
    const hanging = await startServer(() => {});
    const outcomes = [hanging, 'https://127.0.0.1:7600', 'nowhere'].map(async (leaderUrl) => {
      const [node] = await cluster();
      node.leaderUrl = leaderUrl;
      await expect(clientOf([node], ANSWERS_MS).leader()).rejects.toMatchObject({ code: 'no-leader' });
    });
    await Promise.all(outcomes);
  });

  it('the leader is waited for, and given up in time', async () => {
    const nodes = await cluster();
    await expect(clientOf(nodes, ANSWERS_MS).leader()).rejects.toMatchObject({
      code: 'no-leader',
      message: expect.stringMatching(/^No leader within 2 s: \d of 3 addresses answered[^.]*\.$/),
    });
    // Who was asked counts, also beyond the servers that were given.
    nodes[0].memberUrls = nodes.map(({ url }) => url);
    await expect(clientOf([nodes[0]], ANSWERS_MS).leader()).rejects.toMatchObject({
      message: expect.stringMatching(/: \d of 3 voters answered/),
    });
    const leader = clientOf(nodes).leader();
    const asked = nodes[0].statuses;
    await nodes[0].isAskedForStatus(asked + 2);
    elect(nodes[0], nodes);
    expect(await leader).toMatchObject({ id: '1' });
  });
});

describe('a client', () => {
  it('finds the new members of a cluster although all that it knew have stopped', async () => {
    const [old, next] = await cluster();
    elect(old, [old]);
    const client = clientOf([old]);
    const voters = [{ id: next.id, url: next.url }];
    await client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: true });
    await old.stop();
    elect(next, [next]);
    expect(await client.leader()).toMatchObject({ id: next.id });
  });

  it('says how to pass an address that came alone', () => {
    expect(() => Reflect.apply(createClient, undefined, ['127.0.0.1:1'])).toThrow('Write createClient({ servers');
  });

  it.each([undefined, {}, { servers: [] }, { servers: ' ' }])(
    'needs at least one server, and says how to name it: %j',
    (options) => {
      const create = () => Reflect.apply(createClient, undefined, [options]);
      expect(create).toThrow(
        expect.objectContaining({
          code: 'usage',
          message: 'A client needs the address of at least one server.',
          suggestions: ["createClient({ servers: 'http://127.0.0.1:7600' })"],
        }),
      );
    },
  );

  it('takes one address or several, as text or URL, with or without a scheme', async () => {
    const nodes = await cluster();
    const [one, two] = nodes.map(({ url }) => url);
    if (one === undefined || two === undefined) return expect.unreachable();
    const local = `localhost:${new URL(one).port}`;
    const both = `${new URL(one).host}, ${two}`;
    const shapes: readonly (readonly [ClientOptions['servers'], readonly string[]])[] = [
      [one, [one]],
      [new URL(one).host, [one]],
      [local, [`http://${local}`]],
      [both, [one, two]],
      [[both], [one, two]],
      [new URL(one), [one]],
      [
        [new URL(one), two],
        [one, two],
      ],
    ];
    for (const [servers, urls] of shapes) {
      const client = createClient({ servers, serverTimeoutMs: PATIENCE_MS });
      closing.push(() => client.close());
      const reports = await client.statusAll();
      expect(reports.map(({ type, server }) => [type, server])).toEqual(urls.map((url) => ['status', url]));
    }
  });

  it.each(['ftp://127.0.0.1:7600', '7600', ':7600', 'http://7600', 'http://', 'http://a/?q', '[object Promise]'])(
    'refuses "%s" as the address of a server',
    (server) => {
      expect(() => createClient({ servers: [server] })).toThrow(expect.objectContaining({ code: 'usage' }));
    },
  );

  it('asks one server at an address without a scheme', async () => {
    const [node] = await cluster();
    expect(await clientOf([node]).status(new URL(node.url).host)).toMatchObject({ id: node.id });
  });

  it('takes addresses with a slash at the end', async () => {
    const nodes = await cluster();
    elect(nodes[0], nodes);
    expect(decodeUtf8((await clientOf([`${nodes[0].url}/`]).command(COMMAND)).response)).toBe('from 1');
  });
});
