import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { createClient } from '@hey-api/openapi-ts';
import { Validator } from '@seriousme/openapi-schema-validator';
import { Ajv } from 'ajv';
import { request as sendRequest } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import { REQUEST_SCHEMAS } from '../../../src/machines/kv/request-schemas.ts';
import type { RunningNode } from '../../../src/node/open-node.ts';
import { addOpenApiRoute, renderOpenApiDocument } from '../../../src/node/routes/openapi/document.ts';
import { OPERATIONS } from '../../../src/node/routes/openapi/operations.ts';
import { createClientRoutes } from '../../../src/node/routes/routes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import { createPeerRoutes } from '../../../src/raft/transport/http-wire.ts';
import { fakeService } from '../../raft/transport/nodes.ts';
import { eventually } from '../../support/eventually.ts';
import { openNode } from '../../support/open-node.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DescribedAnswers, type Description, requestsIn } from './described-answers.ts';

/** The routes of a node with this state machine. */
function routesOf(machine: string) {
  const node = { clusterId: '', incarnation: '', version: '', pid: 0, machine };
  const users = createClientRoutes({ service: fakeService({}), node });
  return addOpenApiRoute([...createPeerRoutes(nodeId('1'), () => {}, 1_000), ...users], '0.2.7');
}

function descriptionOf(machine: string): Description {
  return JSON.parse(renderOpenApiDocument(routesOf(machine), '0.2.7'));
}

it('the description is valid OpenAPI, and does not tell strangers which patch is installed', async () => {
  const description = descriptionOf('kv');
  expect(await new Validator().validate({ ...description })).toEqual({ valid: true });
  expect(description.info.version).toBe('0.2.0');
});

it('the description has each request that a node serves, but for those between nodes', () => {
  const served = routesOf('kv').filter(({ role }) => role !== 'peer');
  // `/kv/` serves two paths of the description.
  const described = Object.keys(OPERATIONS).map((request) => request.replace(/\/kv(\/\{key\})?$/, '/kv/'));
  expect(new Set(described)).toEqual(new Set(served.map(({ method, path }) => `${method} ${path}`)));
  expect(requestsIn(descriptionOf('kv')).toSorted()).toEqual(Object.keys(OPERATIONS).toSorted());
  const items = requestsIn(descriptionOf('kv')).filter((request) => request.includes('/kv'));
  expect(requestsIn(descriptionOf('echo')).concat(items).toSorted()).toEqual(Object.keys(OPERATIONS).toSorted());
});

/** Starts a node with a store: the only voter of a cluster, or a learner in that of another node. */
async function startStore(id: string, leader?: RunningNode): Promise<RunningNode> {
  const [port = 0] = await reservePorts(1);
  const node = await openNode({
    id: nodeId(id),
    name: `node${id}`,
    dataDir: temporaryDirectory(),
    machine: 'kv',
    electionTimeoutMs: DEFAULT_TIMING.electionTimeoutMsMin,
    heartbeatMs: DEFAULT_TIMING.heartbeatMs,
    clusterId: undefined,
    peers: leader === undefined ? [{ id: nodeId(id), url: `http://127.0.0.1:${port}` }] : undefined,
    advertise: undefined,
    listen: { host: '127.0.0.1', port },
    join: leader && { servers: [leader.url], part: 'learner' },
    logger: { info: () => {}, warn: () => {} },
  });
  onTestFinished(() => node.stop());
  await node.joined;
  await eventually('the node is ready', async () => (await fetch(`${node.url}/readyz`)).ok || undefined);
  return node;
}

const SESSION = {
  'raft-session': 'ab'.repeat(16),
  'raft-sequence': '1',
  'raft-acknowledged': '1',
  'raft-session-opened': '1',
};

/** One call: sequence number 2, and 5 bytes. */
const GET_BATCH = '\x02\0\0\0\0\0\0\0\x05\0\0\0get k';

/** Each request with the status that it gets, and what is sent with it. */
const REQUESTS: readonly (readonly [request: string, status: number, init?: RequestInit])[] = [
  ['PUT /kv/color', 200, { body: 'blue' }],
  ['PUT /kv/color', 412, { body: 'green', headers: { 'if-none-match': '*' } }],
  ['PUT /kv/color', 400, { body: 'green', headers: { 'if-match': '*', 'if-none-match': '*' } }],
  ['PUT /kv/color', 413, { body: 'x'.repeat(2 ** 20 + 1) }],
  ['GET /kv/color', 200],
  ['GET /kv/color', 304, { headers: { 'if-none-match': '*' } }],
  ['GET /kv/color', 412, { headers: { 'if-match': '"1"' } }],
  ['GET /kv/nothing', 404],
  ['GET /kv?prefix=c&limit=1', 200],
  ['GET /kv?limit=many', 400],
  ['DELETE /kv/nothing', 404],
  ['DELETE /kv/color', 412, { headers: { 'if-match': '"1"' } }],
  ['DELETE /kv/color', 200],
  ['POST /raft/command', 200, { body: 'put k v' }],
  ['POST /raft/command', 400],
  ['POST /raft/command', 422, { body: '{"op":"put","key":"k","val":"v"}' }],
  ['POST /raft/command', 422, { body: '{"op":"txn","changes":[],"lease":999}' }],
  ['POST /raft/command', 200, { body: '{"op":"txn","conditions":[{"key":"k","exists":false}],"changes":[]}' }],
  ['POST /raft/command', 200, { body: 'nonsense', headers: { 'raft-forwarded': '1' } }],
  ['POST /raft/sessioncommand', 200, { body: 'nonsense', headers: { ...SESSION, 'raft-session': 'cd'.repeat(16) } }],
  ['POST /raft/sessioncommand', 200, { body: 'put k w', headers: SESSION }],
  ['POST /raft/sessioncommand', 400, { body: 'put k w' }],
  ['POST /raft/commands', 200, { body: 'get k\nput "a b" c\n' }],
  ['POST /raft/batch/commands', 200, { body: GET_BATCH, headers: SESSION }],
  ['POST /raft/batch/commands', 400, { body: GET_BATCH }],
  ['POST /raft/batch/queries', 200, { body: GET_BATCH }],
  ['POST /raft/batch/queries', 400, { body: 'get k' }],
  ['POST /raft/query', 200, { body: 'get k' }],
  ['POST /raft/query', 400, { body: 'nonsense' }],
  ['GET /raft/watch?key=k&from=1', 200],
  ['GET /raft/watch', 400],
  ['GET /raft/snapshot', 200],
  ['GET /raft/status', 200],
  ['GET /raft/status', 403, { headers: { origin: 'http://page' } }],
  ['GET /raft/stats', 200],
  ['GET /raft/peer?id=1', 200],
  ['GET /raft/peer?id=2', 200],
  ['GET /raft/peer?id=9', 400],
  ['GET /raft/id', 200],
  ['GET /metrics', 200],
  ['GET /livez', 200],
  ['GET /readyz', 200],
  ['GET /openapi.json', 200],
  ['POST /raft/upgrade', 200],
  ['GET /raft/log', 200],
  ['GET /raft/log?from=0', 400],
  ['GET /raft/stored/log', 200],
  ['GET /raft/stored/log?from=x', 400],
  ['GET /raft/stored/log?member=2', 200],
  ['GET /raft/stored/log?member=2', 502, { headers: { 'raft-forwarded': '1' } }],
  ['GET /raft/stored/log?member=9', 400],
  ['GET /raft/stored/snapshot', 400],
  ['GET /raft/stored/snapshot?member=2&index=1', 410],
  ['POST /raft/reserve', 400, { body: '{}' }],
  ['POST /raft/configuration', 400, { body: '{}' }],
  ['POST /raft/setconfiguration', 400, { body: '{}' }],
  ['POST /raft/transfer', 400, { body: '{"target":null}' }],
];

it('a node answers each request as it says', async () => {
  const node = await startStore('1');
  const other = await startStore('2', node);
  const description: Description = JSON.parse(await (await fetch(`${node.url}/openapi.json`)).text());
  const answers = new DescribedAnswers(description);
  for (const [request, status, init] of REQUESTS)
    expect([request, await answers.ask(node.url, request, init)]).toEqual([request, status]);
  const [first, second] = [node, other].map(({ id, url }) => ({ id, url }));
  const members = JSON.stringify({ voters: [first], learners: [second] });
  expect(await answers.ask(node.url, 'POST /raft/configuration', { body: members })).toBe(200);
  const peers = JSON.stringify({ peers: [first, second] });
  expect(await answers.ask(node.url, 'POST /raft/setconfiguration', { body: peers })).toBe(200);
  const stop = JSON.stringify({ id: '2', ttlMs: 1_000, owner: 'ann' });
  expect(await answers.ask(node.url, 'POST /raft/reserve', { body: stop })).toBe(200);
  const { index } = await eventually('the node has a snapshot', async () => {
    await fetch(`${node.url}/kv/large`, { method: 'PUT', body: 'x'.repeat(1_000_000) });
    const { headers } = await fetch(`${node.url}/raft/stored/log?from=1000000`);
    return JSON.parse(headers.get('raft-log-view') ?? '').snapshots[0];
  });
  expect(await answers.ask(other.url, `GET /raft/stored/snapshot?member=1&index=${index}`)).toBe(200);
  // On a busy machine, the other node may not take over in time.
  await eventually('another node leads', async () => {
    const status = await answers.ask(node.url, 'POST /raft/transfer', { body: '{"target":"2"}' });
    return status === 200 || undefined;
  });
  expect([...answers.successes].toSorted()).toEqual(Object.keys(OPERATIONS).toSorted());
});

it('no request with an unknown parameter or field changes anything', async () => {
  const node = await startStore('1');
  const other = await startStore('2', node);
  const self = { id: '1', url: node.url };
  await fetch(`${node.url}/kv/k`, { method: 'PUT', body: 'v' });
  const readLastIndex = async () => JSON.parse(await (await fetch(`${node.url}/raft/status`)).text()).lastIndex;
  const lastIndex = await readLastIndex();
  const bodies: Readonly<Record<string, object>> = {
    setMembers: { voters: [self] },
    setConfiguration: { peers: [self] },
    transferLeadership: { target: '2' },
    reserveStop: { id: '2', ttlMs: 1_000, owner: 'ann' },
  };
  const send = async (request: string, query: string, body?: object | string) => {
    const [method = '', path = ''] = request.replace('{key}', 'k').split(' ');
    const text = typeof body === 'object' ? JSON.stringify(body) : body;
    // `fetch` sends no body with GET.
    const response = await sendRequest(`${other.url}${path}${query}`, { method, body: text ?? null, headers: SESSION });
    return [request, response.statusCode, await response.body.text()];
  };

  for (const [request, { id, body, tag }] of Object.entries(OPERATIONS)) {
    const needsNoRole = id === 'getId' || (tag === 'monitoring' && id !== 'getMetrics');
    const expectAnswer = (kind: string) =>
      needsNoRole
        ? [request, 200, expect.any(String)]
        : [request, 400, expect.stringContaining(`Unknown ${kind} \\"dry_run\\"`)];
    expect(await send(request, '?dry_run=true', bodies[id] ?? (body && 'put k w'))).toEqual(expectAnswer('parameter'));
    // The other bodies are values, or commands that the state machine checks.
    if (body === undefined || id in bodies)
      expect(await send(request, '', { ...bodies[id], dry_run: true })).toEqual(expectAnswer('field'));
  }

  const nested = await send('POST /raft/configuration', '', { voters: [{ ...self, learner: true }] });
  expect(nested[2]).toContain('Unknown field \\"learner\\". The known ones are id, url.');
  expect((await send('GET /kv', '?prefix=a&prefix=k'))[2]).toContain('more than once');
  expect((await send('GET /kv/{key}', '?prefix=k'))[2]).toContain('The known ones are consistency.');
  expect(await readLastIndex()).toBe(lastIndex);
  expect(await (await fetch(`${node.url}/kv/k`)).text()).toBe('v');
  const forwarded = { method: 'POST', headers: { 'raft-forwarded': '1' }, body: '{"later":1}' };
  expect((await fetch(`${node.url}/raft/upgrade`, forwarded)).status).toBe(200);
});

it('a generated client writes, reads, replaces and lists items, and sends a transaction', async () => {
  const { url } = await startStore('1');
  const output = temporaryDirectory();
  await createClient({ input: `${url}/openapi.json`, output, logs: { level: 'silent', file: false } });
  const { putItem, getItem, listItems, sendCommand } = await import(pathToFileURL(join(output, 'sdk.gen.ts')).href);
  const item = { baseUrl: url, path: { key: 'user/1 ü?' } };
  const written = await putItem({ ...item, body: 'ann' });
  expect(written.data).toEqual({ index: expect.any(Number) });
  expect((await getItem(item)).data).toBe('ann');
  const headers = { 'If-Match': written.response.headers.get('etag') };
  expect((await putItem({ ...item, headers, body: 'bob' })).error).toBeUndefined();
  expect((await putItem({ ...item, headers, body: 'eve' })).error).toMatchObject({
    error: { code: 'answered-no' },
  });
  const { data } = await listItems({ baseUrl: url, query: { prefix: 'user/' } });
  expect(data).toMatchObject({ items: [{ key: 'user/1 ü?', value: 'bob' }], next: null });
  const body = { op: 'txn', changes: [{ op: 'delete', key: 'k' }] };
  const sent = await sendCommand({ baseUrl: url, body, parseAs: 'json' });
  expect(sent.data).toEqual({ ok: true, applied: true, index: expect.any(Number) });
});

async function post(url: string, request: object, headers = {}) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(request), headers });
  return { status: response.status, body: JSON.parse(await response.text()) };
}

async function fetchMatcher(url: string): Promise<(name: string, value: unknown) => boolean> {
  const { components } = JSON.parse(await (await fetch(`${url}/openapi.json`)).text());
  const ajv = new Ajv({ strict: false, validateFormats: false }).addSchema({ components }, 'api');
  return (name, value) => ajv.validate(`api#/components/schemas/${name}`, value);
}

const PUT = { op: 'put', key: 'k', value: '' };
const TXN = { op: 'txn', changes: [PUT] };
const LOCK = { op: 'lock', lock: 'job', owner: 'ann', ttlMs: 600_000 };

it('the store takes and answers each operation as described, also with its errors', async () => {
  const { url } = await startStore('1');
  const matches = await fetchMatcher(url);
  const { lease } = (await post(`${url}/raft/command`, LOCK)).body;
  const conditions = [
    { key: 'k', value: '' },
    { key: 'k', index: 1 },
    { key: 'k', exists: false },
    { lock: 'job', token: lease },
  ];
  const changes = Array.from({ length: 1_001 }, (_, i) => ({ ...PUT, key: `k${i}` }));
  const steps = [
    ['Command', PUT],
    ['Command', { op: 'cas', key: 'k', expect: null, value: 'v' }],
    ['Command', { op: 'replace', key: 'k', index: null, value: null }],
    ['Command', { op: 'delete', key: 'k' }],
    ['Command', { op: 'increment', key: 'n', by: -1, min: -1, ttlMs: 600_000, withDeadline: true }],
    ['Command', { op: 'touch', key: 'n', ttlMs: 600_000 }],
    [
      'Command',
      {
        op: 'txn',
        changes: [
          { ...PUT, keepTtl: true },
          { op: 'increment', key: 'n', max: -1 },
        ],
      },
    ],
    ['Command', { op: 'txn', changes: [PUT, { op: 'increment', key: 'n' }] }],
    ['Command', { op: 'increment', key: PUT.key }, 'not-integer'],
    ['Query', { op: 'list', after: 'z', since: 0 }],
    ['Command', { op: 'deletePrefix', prefix: 'k' }],
    ['Command', { op: 'grant', ttlMs: 600_000 }],
    ['Command', { ...TXN, conditions, ttlMs: 1_000 }],
    ['Command', { ...TXN, lease }],
    ['Command', { ...TXN, lease, changes }, 'lease-full'],
    ['Command', { ...LOCK, wait: true }],
    ['Command', { ...LOCK, slots: 2 }, 'other-slots'],
    ['Query', { op: 'get', key: 'k' }],
    ['Query', { op: 'list', prefix: null, limit: null, after: null }],
    ['Query', { op: 'renew', leases: [lease, 999] }],
    ['Query', { op: 'lease', lease, waitMs: 0 }],
    ['Query', { op: 'locks', prefix: '', after: '' }],
    ['Query', { op: 'usage', prefix: '', after: '', minBytes: 0 }],
    ['Command', { op: 'release', lease, lock: 'job' }],
    ['Command', { ...TXN, lease }, 'no-lease'],
  ] as const;
  for (const [kind, request, code] of steps) {
    const { status, body } = await post(`${url}/raft/${kind.toLowerCase()}`, request);
    expect([status, body.error?.code], request.op).toEqual([code === undefined ? 200 : 422, code]);
    expect([matches(`Store${kind}`, request), matches('StoreResponse', body)], request.op).toEqual([true, true]);
  }
  expect(new Set(steps.map(([, { op }]) => op))).toEqual(new Set(Object.keys(REQUEST_SCHEMAS)));
});

it('any node names an invalid field, and the replicated response stays as it is', async () => {
  const leader = await startStore('1');
  const follower = await startStore('2', leader);
  const matches = await fetchMatcher(leader.url);
  let sequence = 0;
  for (const [field, request] of [
    ['conditions', { ...TXN, conditions: null }],
    ['lease', { ...TXN, lease: 0 }],
    ['ttlMs', { ...TXN, ttlMs: '600000' }],
    ['changes', { op: 'txn' }],
    ['changes[0]', { op: 'txn', changes: [null] }],
    ['changes[1].value', { op: 'txn', changes: [PUT, { op: 'delete', key: 'x', value: '' }] }],
    ['changes[0].ttlMs', { op: 'txn', changes: [{ ...PUT, ttlMs: 0 }] }],
    ['conditions[0].value', { ...TXN, conditions: [{ key: 'k', value: '', index: 3 }] }],
    ['conditions[0].index', { ...TXN, conditions: [{ key: 'k', index: 0 }] }],
    ['slots', { ...LOCK, slots: 0 }],
    ['wait', { ...LOCK, wait: null }],
    ['lock', { op: 'release', lease: 1, lock: '' }],
    ['key', { ...PUT, key: '' }],
    ['constructor', { ...PUT, constructor: 1 }],
    ['op', { Op: 'put' }],
  ] as const) {
    expect(matches('StoreCommand', request), field).toBe(false);
    for (const { url } of [leader, follower]) {
      const headers = { ...SESSION, 'raft-sequence': String(++sequence) };
      const named = await post(`${url}/raft/command`, request, headers);
      const stored = (await post(`${url}/raft/sessioncommand`, request, headers)).body.error;
      expect(stored).toEqual({ code: field === 'key' ? 'bad-key' : 'bad-command', message: expect.any(String) });
      const error = { ...stored, field, detail: expect.stringContaining(field) };
      expect(named).toEqual({ status: 422, body: { ok: false, error } });
      expect(matches('StoreResponse', named.body)).toBe(true);
    }
  }
  for (const op of ['list', 'locks', 'usage']) {
    const { status, body } = await post(`${follower.url}/raft/query`, { op, key: '' });
    expect([status, body.error.message]).toEqual([400, expect.stringContaining('"key" is not allowed')]);
  }
});
