import { describe, expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { createPrng, nextChance, pickRandom } from '../../../src/lib/prng.ts';
import { canBeQuery, OPERATIONS } from '../../../src/machines/kv/operations.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import type { Caller } from '../../../src/net/tls/roles.ts';
import { createClientRoutes } from '../../../src/node/routes/routes.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { createPeerRoutes } from '../../../src/raft/transport/http-wire.ts';
import { fakeService } from '../../raft/transport/nodes.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, STEADY_LEADER, shareCluster } from '../../support/real-cluster.ts';
import { seeds } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';
import { BILLING, COMMAND_PATHS, connectAs, createSessionHeaders, QUERY_PATHS, VAULT } from './scoped-requests.ts';

type Op = keyof typeof OPERATIONS;

const ttlMs = 600_000;
const REFUSED = { error: { code: 'not-permitted', message: expect.stringContaining('"billing/"') } };
const OUTSIDE = ['vault/a', 'billing', 'raft/last-run/vault/a', 'raft/stop/1/1'];

const putOwn = { op: 'put', key: 'billing/own', value: '1' };

/** For each operation, the fields of the requests that write or read `name`, or use `lease`. */
const USES: Record<Op, (name: string, lease: number) => { writes?: object[]; reads?: object[]; leases?: object[] }> = {
  put: (key) => ({ writes: [{ key, value: '1' }] }),
  delete: (key) => ({ writes: [{ key }] }),
  cas: (key) => ({ writes: [{ key, expect: null, value: '1' }] }),
  replace: (key) => ({ writes: [{ key, index: null, value: null }] }),
  txn: (key, lease) => ({
    writes: [
      { changes: [putOwn, { op: 'delete', key }] },
      { changes: [{ op: 'deletePrefix', prefix: key }] },
      { changes: [{ op: 'touch', key, ttlMs }] },
      { changes: [{ op: 'put', key, value: '1' }], ttlMs },
    ],
    reads: [
      { key, value: '1' },
      { key, index: 1 },
      { key, exists: true },
      { lock: key, token: 1 },
    ].map((condition) => ({ conditions: [condition], changes: [] })),
    leases: [{ changes: [putOwn], lease }],
  }),
  increment: (key) => ({ writes: [{ key: `${key}-count` }] }),
  touch: (key) => ({ writes: [{ key, ttlMs }] }),
  deletePrefix: (prefix) => ({ writes: [{ prefix }] }),
  expireKeys: (key) => ({ writes: [{ keys: [key], through: 1 }] }),
  grant: () => ({}),
  lock: (lock) => ({ writes: [{ lock, owner: 'me', ttlMs }] }),
  release: (lock, lease) => ({ writes: [{ lease, lock }], leases: [{ lease }] }),
  expire: (lock, lease) => ({ writes: [{ lease, lock }], leases: [{ lease }] }),
  get: (key) => ({ reads: [{ key }] }),
  list: (prefix) => ({ reads: [{ prefix }] }),
  renew: (_, lease) => ({ leases: [{ leases: [lease] }] }),
  lease: (_, lease) => ({ leases: [{ lease }] }),
  locks: (prefix) => ({ reads: [{ prefix }] }),
  usage: (prefix) => ({ reads: [{ prefix }] }),
};

/** Lists every such request, with every path that takes it. */
function listRequests(use: 'writes' | 'reads' | 'leases', name: string, lease = 1) {
  return (Object.keys(OPERATIONS) as Op[]).flatMap((op) => {
    const paths = [...(OPERATIONS[op].kind === 'query' ? [] : COMMAND_PATHS), ...(canBeQuery(op) ? QUERY_PATHS : [])];
    return (USES[op](name, lease)[use] ?? []).flatMap((fields) =>
      paths.map((path) => [path, { op, ...fields }] as const),
    );
  });
}

let tlsDirectory = '';
const getCluster = shareCluster(async (atEnd) => {
  tlsDirectory = temporaryDirectory(atEnd);
  return RealCluster.start(3, await CertificateAuthority.create(tlsDirectory), { ...STEADY_LEADER, atEnd });
});

describe.each(['leader', 'follower'])('a scoped caller at the %s', (role) => {
  async function start() {
    const cluster = getCluster();
    const leader = await cluster.leader();
    const node = cluster.nodes.find((each) => (each === leader) === (role === 'leader')) ?? expect.unreachable();
    const connect = (caller: Caller) => connectAs(caller, tlsDirectory, node);
    const readLastIndex = async () => (await cluster.client.status(leader.url)).lastIndex;
    const [billing, vault, admin] = [connect(BILLING), connect(VAULT), connect({ name: 'admin', role: 'admin' })];
    return { node, connect, readLastIndex, billing, vault, admin };
  }

  it('is refused on every route that has a role, except for the status', async () => {
    const { billing } = await start();
    const node = { clusterId: '', incarnation: '', version: '', pid: 0, machine: 'kv' };
    const routes = [
      ...createPeerRoutes(nodeId('1'), () => {}, 1),
      ...createClientRoutes({ service: fakeService({}), node }),
    ];
    const suffixes: Record<string, string[]> = {
      [`GET ${PATHS.items}`]: ['', '?prefix=bill', '?prefix=vault/', 'vault/a', 'vault%2Fa?consistency=stale'],
      [`PUT ${PATHS.items}`]: ['vault/a', 'shared/a'],
      [`DELETE ${PATHS.items}`]: ['vault/a', 'shared/a'],
      [`GET ${PATHS.watch}`]: ['?prefix=', '?prefix=bill&from=1', '?key=vault/a&relay=true'],
    };
    for (const { method, path, role: neededRole } of routes) {
      if (neededRole === null || [PATHS.status, ...COMMAND_PATHS, ...QUERY_PATHS].includes(path)) continue;
      for (const suffix of suffixes[`${method} ${path}`] ?? [''])
        expect(await (await billing.fetch(method, path + suffix)).body.json(), path + suffix).toMatchObject(REFUSED);
    }
  });

  it('can use each operation only within its scope, and a refusal stays out of the log', async () => {
    const { billing, readLastIndex } = await start();
    const list = (written: string[], read: string[]) => [
      ...written.flatMap((name) => listRequests('writes', name)),
      ...read.flatMap((name) => listRequests('reads', name)),
    ];
    const lastIndex = await readLastIndex();
    for (const request of list([...OUTSIDE, 'shared/a'], OUTSIDE))
      expect(await billing.send(...request), JSON.stringify(request)).toMatchObject(REFUSED);
    expect(await readLastIndex()).toBe(lastIndex);

    for (const request of list(['billing/a'], ['billing/a', 'shared/a']))
      expect(await billing.send(...request), JSON.stringify(request)).toMatchObject({ ok: true });
  });

  it('gets nothing from an empty scope, and nothing under raft/ from a short prefix', async () => {
    const { connect } = await start();
    const empty = connect({ ...BILLING, scope: { prefixes: [], readPrefixes: [] } });
    const short = connect({ ...BILLING, scope: { prefixes: ['r'], readPrefixes: [] } });
    const answers = await Promise.all([
      ...[
        { op: 'grant', ttlMs },
        { op: 'txn', changes: [] },
      ].map(empty.command),
      ...['get raft/a', 'get raft/last-run/raft/a', { op: 'list', prefix: 'ra' }].map(short.query),
    ]);
    expect(new Set(answers.map(({ error }) => error?.code))).toEqual(new Set(['not-permitted']));
  });

  it("gets the same answers about others' leases as about one that does not exist", async () => {
    const { billing, vault, admin } = await start();
    const ask = async (lease: number) => {
      const answers = listRequests('leases', '', lease).map(([path, fields]) =>
        billing.send(path, { ...fields, scopedCaller: 'vault' }),
      );
      return JSON.stringify(await Promise.all(answers)).replaceAll(String(lease), 'ID');
    };
    const takeLock = (lock: string) => ({ op: 'lock', lock, owner: 'me', ttlMs });
    const taken = [await vault.command(takeLock(`vault/${role}`)), await admin.command(takeLock(`raft/stop/${role}`))];

    for (const { lease } of taken) {
      expect(await ask(lease)).toBe(await ask(999_999));
      expect(await admin.command({ op: 'release', lease })).toMatchObject({ found: true });
    }
  });

  it("cannot keep another's lease alive", async () => {
    const { billing, vault } = await start();
    const { lease } = await vault.command({ op: 'grant', ttlMs: 1_000 });
    await eventually('the lease expires', async () => {
      expect(await billing.query({ op: 'renew', leases: [lease] })).toMatchObject({ ended: [lease] });
      return (await vault.query({ op: 'lease', lease })).found ? undefined : true;
    });
  });

  it('has its own sessions, which are the same on every node', async () => {
    const { billing, vault } = await start();
    for (const path of COMMAND_PATHS) {
      const session = createSessionHeaders();
      const other = await vault.send(path, 'put vault/a 1', session);
      const own = await billing.send(path, putOwn, session);
      expect(own.index).toBeGreaterThan(other.index);
      for (const node of getCluster().nodes)
        expect(await connectAs(BILLING, tlsDirectory, node).send(PATHS.command, putOwn, session)).toEqual(own);
    }
  });

  it.each(seeds(1, 20))("neither changes nor sees another's data with random requests, seed %i", async (seed) => {
    const { billing, vault, admin } = await start();
    const prng = createPrng(`${role} ${seed}`);
    const { lease } = await vault.command({ op: 'lock', lock: `vault/SECRET/${role}${seed}`, owner: 'SECRET', ttlMs });
    const changes = ['vault/a', 'vault/SECRET', 'raft/last-run/vault/a'].map((key) => ({
      op: 'put',
      key,
      value: 'SECRET',
    }));
    await vault.command({ op: 'txn', changes, lease });
    const session = createSessionHeaders();
    expect(await vault.send(PATHS.command, 'get vault/a', session)).toMatchObject({ value: 'SECRET' });
    const readOthers = async () => {
      const [{ items }, { locks }] = [await admin.query({ op: 'list' }), await admin.query({ op: 'locks' })];
      return [...items, ...locks].filter(
        (each) => !(each.key ?? each.name).startsWith('billing/') || each.lease === lease,
      );
    };
    const before = await readOthers();
    const pickName = () =>
      pickRandom(prng, [...OUTSIDE, '', 'v', 'billing/', 'billing/a', 'billing/../vault/a', 'shared/a']);
    const pickSpace = () => pickRandom(prng, ['', '', ' ', '\t', '\ufeff', '\u00a0', '\r']);
    const pickRequest = () =>
      pickRandom(prng, listRequests(pickRandom(prng, ['writes', 'reads', 'leases'] as const), pickName(), lease));
    const forwarded = { 'raft-forwarded': '1', 'raft-caller': btoa('vault') };

    for (let count = 0; count < 500; count++) {
      const [path, fields] = pickRequest();
      const json = JSON.stringify({ ...fields, ...(nextChance(prng, 0.2) && { scopedCaller: 'vault' }) });
      const text = pickRandom(prng, [
        json,
        // The last of two equal fields counts.
        `${JSON.stringify(pickRequest()[1]).slice(0, -1)},${json.slice(1)}`,
        `${json.slice(0, -1)},"key":"${pickName()}"}`,
        `${pickRandom(prng, ['get', 'delete', 'put'])} ${pickSpace()}${pickName()}${pickRandom(prng, ['', ' 1'])}`,
      ]);
      const answer = await billing.send(
        path,
        pickSpace() + text + pickSpace(),
        pickRandom(prng, [{}, {}, session, forwarded]),
      );
      expect(JSON.stringify(answer), `${path} ${text}`).not.toMatch(/SECRET|"unexpected"/);
    }
    expect(await readOthers()).toEqual(before);
  });

  it('can use the commands and the library with a certificate', async () => {
    const { node } = await start();
    const file = await CertificateAuthority.open(tlsDirectory).issueFile(role, { ...BILLING, hosts: [], days: 1 });
    const env = { RAFT_SERVER: node.url, RAFT_TLS: file };
    const key = `billing/${role}`;
    using client = createClient({ servers: [node.url], credentials: new Credentials([file]), timeoutMs: 60_000 });
    const changes = client.watch({ key, from: 1 })[Symbol.asyncIterator]();
    for (const line of [
      `kv put ${key} 1 --ttl 10m`,
      `kv get ${key}`,
      'kv list billing/',
      `lock ${key} --at-most-every 1h -- true`,
    ])
      expect(await raft(line.split(' '), { env }), line).toMatchObject({ code: 0 });
    expect(await raft(['kv', 'get', 'vault/a'], { env })).toMatchObject({ code: 77, stderr: REFUSED.error.message });

    expect((await changes.next()).value).toMatchObject({ key, value: '1' });
    await changes.return?.();
    const first = await client.lock(key);
    await using second = await client.lock(key, { onWait: () => void first.release() });
    expect(second.token).toBeGreaterThan(first.token);
  });
});
