import { once } from 'node:events';
import { createServer, type RequestListener, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { changeMembers } from '../../src/client/admin/change-members.ts';
import { fetchClusterView } from '../../src/client/admin/cluster-view.ts';
import { createClient } from '../../src/client/client.ts';
import type { RaftClient } from '../../src/client/client-types.ts';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { fetchClusterSnapshot } from '../../src/client/fetch-snapshot.ts';
import { createLightClient } from '../../src/client/http-client.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { respondToRequestTimeout } from '../../src/net/http/client-error.ts';
import { PATHS } from '../../src/net/http/paths.ts';
import { fetchLeaderStatus } from '../../src/node/membership/rejoin.ts';
import { releaseStopPermit } from '../../src/operate/stop-permit.ts';
import { transferLeadership } from '../../src/operate/transfer-leadership.ts';
import { logIndex, nodeId, term } from '../../src/raft/model/brands.ts';
import type { RaftService } from '../../src/raft/service.ts';
import { closeAfterEach, fakeService, IDLE_STATUS, identity, startNode } from '../raft/transport/nodes.ts';
import { eventually } from '../support/eventually.ts';
import { WatchedMachine } from '../support/watched-machine.ts';

const PATIENT = { timeoutMs: 60_000, serverTimeoutMs: 60_000 };
const closing = closeAfterEach();

/** Starts a leader that answers every call with its cluster id. */
async function startLeader(
  clusterId = 'ours',
  memberUrls: readonly string[] = [],
  overrides: Partial<RaftService> = {},
): Promise<string> {
  const response = encodeUtf8(clusterId);
  const member = { id: nodeId('1'), part: 'voter', isHeard: null, matchIndex: null, incarnation: null } as const;
  const members = memberUrls.map((url) => ({ ...member, url }));
  const machine = new WatchedMachine();
  machine.apply(`put owner ${clusterId}`);
  const service = fakeService({
    status: () => ({ ...IDLE_STATUS, role: 'leader', leaderId: member.id, members }),
    command: async () => ({ index: logIndex(1), term: term(1), response }),
    query: async () => response,
    transferLeadership: async () => ({ leaderId: member.id }),
    watch: (selector, options = {}) => machine.watches.open(selector, options),
    ...overrides,
  });
  const node = await startNode({ identity: identity('1', clusterId), service });
  closing.push(node.stop);
  return node.url;
}

/** Opens an address at which the test can replace the program. */
async function openAddress(program: RequestListener) {
  const address = { url: '', program, requests: 0, stop: () => {}, start: () => {} };
  const server = createServer((incoming, outgoing) => {
    address.requests++;
    address.program(incoming, outgoing);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closing.push(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  address.url = `http://127.0.0.1:${port}`;
  address.stop = () => server.close().closeAllConnections();
  address.start = () => void server.listen(port, '127.0.0.1');
  return address;
}

/** The proxy strips the cluster header from responses. */
function proxyTo(target: string): RequestListener {
  return (incoming, outgoing) => {
    const { url, method, headers } = incoming;
    const upstream = request(`${target}${url}`, { method, headers }, (response) => {
      const { 'raft-cluster-id': _, ...rest } = response.headers;
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, rest));
    });
    incoming.pipe(upstream).on('error', () => outgoing.destroy());
  };
}

function respondWith(status: number, type = 'text/html', body = '<html>'): RequestListener {
  return (_, response) => response.writeHead(status, { 'content-type': type }).end(body);
}

/** Gives the first POST to `interceptor`, and all other requests to `target`. */
async function interceptFirstPost(target: string, interceptor: RequestListener) {
  const places: string[] = [];
  const { url } = await openAddress((incoming, outgoing) => {
    const place = `${incoming.headers['raft-session']} ${incoming.headers['raft-sequence']}`;
    const isFirstPost = incoming.method === 'POST' && places.push(place) === 1;
    (isFirstPost ? interceptor : proxyTo(target))(incoming, outgoing);
  });
  return { url, places };
}

const hangUp: RequestListener = ({ socket }) => socket.destroy();
const read = async (client: RaftClient) => decodeUtf8(await client.query('get owner'));
const write = async (client: RaftClient) => decodeUtf8((await client.command('put a 1')).response);
const writeBatch = async (client: RaftClient) => (await Promise.all([write(client), write(client)]))[0];
const watch = async (client: RaftClient) =>
  (await client.watch({ key: 'owner', from: 1 })[Symbol.asyncIterator]().next()).value.value;

describe.each([
  ['undici', createClient],
  ['node:http', createLightClient],
] as const)('a client that uses %s', (_, create) => {
  it.each([
    ['a web page', () => respondWith(200)],
    ['plain text', () => respondWith(200, 'text/plain; charset=utf-8', 'ok')],
    ['a redirect', () => respondWith(302)],
    ['a JSON error', () => respondWith(404, 'application/json', '{"error":{"code":"bad-request","message":"No."}}')],
    ['a server error', () => respondWith(500)],
    ['another cluster', async () => proxyTo(await startLeader('theirs'))],
  ])("searches on after %s at the leader's address", async (_, createStranger) => {
    const leader = proxyTo(await startLeader());
    const stranger = await createStranger();
    for (const call of [read, write, writeBatch, watch]) {
      const [first, second] = await Promise.all([openAddress(leader), openAddress(hangUp)]);
      using client = create({ servers: [first.url, second.url], ...PATIENT });
      await write(client);
      first.program = stranger;
      second.program = leader;

      expect(await call(client)).toBe('ours');
    }
  });
});

describe.each([200, 404, 504])("after a proxy's own %i", (status) => {
  it('a command is repeated with the same session and sequence number', async () => {
    const { url, places } = await interceptFirstPost(await startLeader(), respondWith(status));
    using client = createClient({ servers: url, ...PATIENT });

    expect(await write(client)).toBe('ours');
    expect(places).toEqual([places[0], places[0]]);
  });

  it('an admin request is not repeated', async () => {
    const { url } = await interceptFirstPost(await startLeader(), respondWith(status));
    using client = createClient({ servers: url, ...PATIENT });

    await expect(client.transferLeadership(null)).rejects.toMatchObject({ code: 'outcome-unknown' });
  });
});

it("a proxy's refusal of batches does not hide its 504 for a command that was then sent alone", async () => {
  const leader = proxyTo(await startLeader());
  let isBatchRefused = false;
  const { url } = await openAddress((incoming, outgoing) => {
    const isCommand = incoming.url === PATHS.sessionCommand;
    (isCommand ? (isBatchRefused ? respondWith(504) : leader) : respondWith(403))(incoming, outgoing);
    isBatchRefused = incoming.method === 'POST' && !isCommand;
  });
  using client = createClient({ servers: url, ...PATIENT });

  expect(await Promise.all(Array.from({ length: 30 }, () => write(client)))).toEqual(Array(30).fill('ours'));
});

it('commands are repeated if the node times out their connection before it reads them', async () => {
  const { url } = await interceptFirstPost(await startLeader(), ({ socket }) => respondToRequestTimeout(socket));
  using client = createClient({ servers: url, ...PATIENT });

  expect(await writeBatch(client)).toBe('ours');
});

describe('a new client with one live address of three', () => {
  it.each([
    ['read', read],
    ['write', write],
    ['watch', watch],
  ])('does not %s on a stray node', async (_, call) => {
    const stray = await openAddress(proxyTo(await startLeader('theirs')));
    const ours = await Promise.all([openAddress(hangUp), openAddress(hangUp)]);
    const leader = proxyTo(await startLeader());
    using client = createClient({ servers: [stray, ...ours].map(({ url }) => url), ...PATIENT });
    expect(await client.statusAll()).toMatchObject([{ type: 'status' }, { type: 'silent' }, { type: 'silent' }]);

    const result = call(client).catch(String);
    await eventually('the stray node is asked again', () => stray.requests > 1 || undefined);
    for (const address of ours) address.program = leader;

    expect(await result).toMatch(/^ours$|belong to different clusters/);
  });

  it('takes neither members nor a snapshot from a stray node', async () => {
    const down = await Promise.all([openAddress(hangUp), openAddress(hangUp)]);
    const servers = [await startLeader('theirs'), ...down.map(({ url }) => url)];

    expect((await fetchClusterView({ servers, localCluster: undefined, credentials: undefined }, 0)).known).toEqual([]);
    await expect(fetchClusterSnapshot(servers, {}, 200).next()).rejects.toMatchObject({ code: 'no-leader' });
  });

  it('uses a node that lists the others as members, or that has the given cluster id', async () => {
    const down = (await Promise.all([openAddress(hangUp), openAddress(hangUp)])).map(({ url }) => url);
    const aliases = down.map((url) => url.replace('127.0.0.1', 'localhost'));
    using byMembers = createClient({ servers: [await startLeader('ours', aliases), ...down], ...PATIENT });
    using byId = createClient({ servers: [await startLeader(), ...down], clusterId: 'ours', ...PATIENT });

    expect([await write(byMembers), await write(byId)]).toEqual(['ours', 'ours']);
  });
});

describe('a provisional choice', () => {
  const neverRespond: RequestListener = () => {};
  const BOTH = /has used cluster theirs at http.*, but cluster ours at http/;

  /** Lists two addresses that are silent or refuse connections, and then the only leader that answers. */
  async function startLoneLeader(clusterId: string, state: 'silent' | 'down') {
    const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    onTestFinished(() => warnings.mockRestore());
    const lone = await openAddress(proxyTo(await startLeader(clusterId)));
    const others = await Promise.all([openAddress(neverRespond), openAddress(neverRespond)]);
    if (state === 'down') for (const address of others) address.stop();
    return { lone, others, warnings, servers: [...others, lone].map(({ url }) => url) };
  }

  const waitForFailure = (client: RaftClient) =>
    eventually('calls fail', () => write(client).then(() => undefined, String));

  it.each([
    ['write', 'down', write],
    ['watch', 'down', watch],
    ['write', 'silent', write],
    ['watch', 'silent', watch],
  ] as const)('lets a client %s while the other addresses are %s', async (_, state, call) => {
    const { servers, warnings } = await startLoneLeader('ours', state);
    using client = createClient({ servers, timeoutMs: 60_000 });

    expect(await call(client)).toBe('ours');
    expect(warnings.mock.calls).toEqual([[expect.stringMatching(/cluster ours .* provisionally/), 'RaftWarning']]);
  });

  it.each([
    ['a long pause', 'silent', 2],
    ['a restart of all nodes', 'down', 2],
    ['a restart of one node', 'down', 1],
  ] as const)('of a stray node fails calls and watches after %s', async (_, state, returningCount) => {
    const { servers, others, lone } = await startLoneLeader('theirs', state);
    using client = createClient({ servers, timeoutMs: 60_000 });
    expect(await write(client)).toBe('theirs');
    const changes = client.watch({ key: 'owner', from: 1 })[Symbol.asyncIterator]();
    await changes.next();
    const nextChange = changes.next().catch(String);

    const leader = proxyTo(await startLeader());
    for (const address of others.slice(0, returningCount)) {
      address.program = leader;
      if (state === 'down') address.start();
    }

    expect(await waitForFailure(client)).toMatch(BOTH);
    expect(await nextChange).toMatch(BOTH);
    lone.stop();
    await expect(read(client)).rejects.toThrow(BOTH);
    await expect(client.leader()).rejects.toThrow(BOTH);
    await expect(client.lock('a')).rejects.toThrow(BOTH);
  });

  it('works again once the node that contested it has rejoined', async () => {
    const { servers, others, lone } = await startLoneLeader('theirs', 'down');
    using client = createClient({ servers, timeoutMs: 60_000 });
    await write(client);
    others[0].program = proxyTo(await startLeader());
    others[0].start();
    expect(await waitForFailure(client)).toMatch(BOTH);

    others[0].program = lone.program;

    expect(await eventually('calls work', () => write(client).catch(() => undefined))).toBe('theirs');
    expect(await watch(client)).toBe('theirs');
  });

  it('is made between calls that are shorter than the wait', async () => {
    const { servers, warnings } = await startLoneLeader('ours', 'silent');
    using client = createClient({ servers, timeoutMs: 2_000 });

    // On a stalled host the wait starts again, and needs another call.
    while (warnings.mock.calls.length === 0) {
      await expect(write(client)).rejects.toMatchObject({ code: 'no-leader' });
      await delay(3_000);
    }

    expect(await client.command('put a 1', { timeoutMs: 60_000 })).toMatchObject({ index: 1 });
  });

  it('does not wait for a long server timeout', async () => {
    const { servers } = await startLoneLeader('ours', 'silent');
    using client = createClient({ servers, timeoutMs: 20_000, serverTimeoutMs: 20_000 });

    expect([await write(client), (await client.leader()).id]).toEqual(['ours', '1']);
  });

  it('of a node that lists the other addresses as members is checked too, without a warning', async () => {
    const { servers, others, lone, warnings } = await startLoneLeader('theirs', 'down');
    lone.program = proxyTo(await startLeader('theirs', servers));
    using client = createClient({ servers, timeoutMs: 60_000 });
    expect(await write(client)).toBe('theirs');

    others[0].program = proxyTo(await startLeader());
    others[0].start();

    expect(await waitForFailure(client)).toMatch(BOTH);
    expect(warnings).not.toHaveBeenCalled();
  });

  const membership = { voters: [{ id: nodeId('2'), url: 'http://127.0.0.1:1' }], learners: [] };
  const change = { plan: async () => membership, dependsOnCurrentMembers: false, isForced: false, timeoutMs: 20_000 };
  type Target = Parameters<typeof transferLeadership>[0];

  it.each<[string, (target: Target) => Promise<unknown>]>([
    ['membership change', (targetCluster) => changeMembers({ ...change, targetCluster }, (_, __, run) => run())],
    ['transfer', (target) => transferLeadership(target, undefined, 20_000)],
    ['release of a stop permit', (target) => releaseStopPermit(target, { id: '1', name: '1', index: 1 })],
  ])('stops a %s that is still retrying when it is contested', async (_, run) => {
    const { servers, others, lone } = await startLoneLeader('theirs', 'down');
    others[0].program = proxyTo(await startLeader());
    let callCount = 0;
    const refuse = async () => {
      if (callCount++ === 0) others[0].start();
      throw new RaftError('no-leader', 'There is no leader.');
    };
    const overrides = { command: refuse, transferLeadership: refuse, changeConfiguration: refuse };
    lone.program = proxyTo(await startLeader('theirs', [lone.url], overrides));
    const choice = new ClusterChoice({ servers }, () => {});
    onTestFinished(() => choice.close());
    // An earlier client of the same command must not end the checks.
    createLightClient({ servers }, choice).close();

    await expect(run({ servers, choice, localCluster: undefined, credentials: undefined })).rejects.toThrow(BOTH);
  });

  it('is no longer checked once the client is closed', async () => {
    const { servers, lone } = await startLoneLeader('ours', 'down');
    const client = createClient({ servers, ...PATIENT });
    await write(client);
    client.close();
    await delay(200);
    const { requests } = lone;

    await delay(1_500);

    expect(lone.requests).toBe(requests);
  });

  it('is not made for a rejoin', async () => {
    const { servers } = await startLoneLeader('theirs', 'down');
    const status = fetchLeaderStatus({ servers, localCluster: undefined, credentials: undefined });

    await expect(status).rejects.toMatchObject({ code: 'unreachable' });
  });
});
