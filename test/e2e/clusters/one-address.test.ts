import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { postToServer } from '../../../src/client/transport/http-request.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { eventually } from '../../support/eventually.ts';
import { type Obstacle, openOneAddress } from '../../support/one-address.ts';
import { RealCluster, STEADY_LEADER, shareCluster } from '../../support/real-cluster.ts';
import { type AtEnd, temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startRaft } from '../commands/runner.ts';

type Route = 'the leader' | 'a follower' | 'a balancer';

/** Runs commands on a host that has one address of `cluster`. */
async function openLaptop(atEnd: AtEnd, cluster: RealCluster, route: Route, obstacle?: Obstacle) {
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const [follower, other] = [requirePresent(followers[0], 'a follower'), requirePresent(followers[1], 'another')];
  const targets = { 'the leader': [leader], 'a follower': [follower], 'a balancer': [...followers, leader] }[route];
  const { url, flags, env } = await openOneAddress(cluster, targets, obstacle, atEnd);
  const cwd = temporaryDirectory(atEnd);
  const start = (line: string, ...rest: readonly string[]) => {
    const command = startRaft([...line.split(' '), ...flags, ...rest], { cwd, env });
    atEnd(() => void command.child.kill('SIGKILL'));
    return command;
  };
  const check = async (line: string, output: string | RegExp = '', ...rest: readonly string[]) => {
    const { code, stdout, stderr } = await start(line, ...rest).ended;
    expect(code, `raft ${line}\n${stdout}${stderr}`).toBe(0);
    expect(stdout, `raft ${line}`).toMatch(output);
  };
  return { cluster, leader, follower, other, url, flags, env, cwd, start, check };
}

/** By command ID. They run in order, and some use what an earlier one has left. */
type Scenarios = Record<string, (laptop: Awaited<ReturnType<typeof openLaptop>>) => Promise<void>>;

const DATA: Scenarios = {
  'kv:put': ({ check }) => check('kv put color red'),
  'kv:cas': ({ check }) => check('kv cas color red green'),
  'kv:get': ({ check }) => check('kv get color', 'green'),
  'kv:txn': ({ check }) => check('kv txn --if color=green --put shape=round'),
  'kv:increment': async ({ check }) => {
    await check('kv put count 2');
    await check('kv increment count 5', '7');
  },
  'kv:touch': ({ check }) => check('kv touch count --ttl 1h', 'expires at'),
  'kv:list': ({ check }) => check('kv list shape', 'round'),
  'kv:usage': ({ check }) => check('kv usage', 'Total: '),
  'kv:delete': ({ check }) => check('kv delete shape'),
  'kv:import': async ({ check, cwd }) => {
    await writeFile(join(cwd, 'keys.json'), '{"key":"size","value":"1"}');
    await check('kv import keys.json', 'Imported 1 key');
  },
  'kv:undo': async ({ check, cluster }) => {
    const { index } = await cluster.client.put('size', '2');
    await check(`kv undo ${index}`, 'Undid the change of 1 key');
  },
  'kv:watch': async ({ cluster, start }) => {
    const { child, ended } = start('kv watch tick --count 1');
    await eventually('the watch ends', () =>
      cluster.client.put('tick', 'tock').then(() => child.exitCode ?? undefined),
    );
    expect(await ended).toMatchObject({ code: 0, stdout: expect.stringContaining('tock') });
  },
  command: ({ check }) => check('command', '', 'put color blue'),
  query: ({ check }) => check('query', 'blue', 'get color'),
  lock: ({ check }) => check('lock job', 'held', '--', 'echo', 'held'),
  'snapshot:save': ({ check }) => check('snapshot save saved'),
  'snapshot:restore': async ({ cluster, flags, cwd, env }) => {
    await cluster.client.put('color', 'wrong');
    const args = ['snapshot', 'restore', 'saved', '--prefix', 'color', '--to', ...flags.slice(1)];
    expect(await raft(args, { cwd, env })).toMatchObject({ code: 0 });
    expect(await cluster.client.get('color')).toBe('blue');
  },
};

const LOGS: Scenarios = {
  'log:blame': async ({ cluster, check }) => {
    await cluster.client.put('price', 'twelve');
    await cluster.settle();
    await check('log blame price', 'twelve');
  },
  'log:state': ({ check }) => check('log state --prefix price', 'twelve'),
  'log:bisect': ({ check }) => check('log bisect', 'twelve', '--when', '"price" in state'),
  'log:inspect': async ({ check }) => {
    await check('log inspect', 'twelve');
    await check('log inspect --all', /node1.*node2.*node3/s);
  },
  'log:diff': ({ check }) => check('log diff --json', /node1.*node2.*node3/s),
  'log:dump': ({ check }) => check('log dump', 'twelve'),
  'log:export': ({ check }) => check('log export --format csv', 'twelve'),
  'log:stats': ({ check }) => check('log stats', /entries/i),
};

const ADMINISTRATION: Scenarios = {
  status: ({ check, other }) => check('status', new RegExp(`${other.name} .*follower`)),
  top: ({ check, other }) => check('top --once', new RegExp(`${other.name} .*follower`)),
  'leader:show': ({ check, leader }) => check('leader show', `${leader.name} is the leader`),
  'config:get': ({ check }) => check('member list', /node1.*node2.*node3/s),
  'upgrade:finish': ({ check }) => check('upgrade finish', 'Nothing to finish'),
  'node:may-stop': async ({ cluster, check, start, leader, other }) => {
    await check(`node may-stop ${other.name} --reserve 10m --wait 60`, 'is reserved');
    const { stderr } = await start(`node may-stop ${leader.name} --reserve 10m`).ended;
    expect(stderr).toContain(`${other.name} is reserved for a restart`);
    await check(`node may-stop ${other.name} --release`);
    expect(await cluster.client.locks('raft/stop/')).toEqual([]);
  },
  backup: async ({ cluster, check, start, cwd }) => {
    await check('backup kept --once');
    const { index } = await cluster.client.put('late', 'entry');
    const backup = start('backup kept --max-outage 1m --json');
    expect(JSON.parse(await backup.line(/"following"/)).index).toBeGreaterThanOrEqual(index);
    backup.child.kill('SIGTERM');
    expect(await backup.ended).toMatchObject({ code: 0 });
    expect(await raft(['backup', 'verify', 'kept'], { cwd })).toMatchObject({ code: 0 });
  },
  bench: ({ check, url }) => check('bench --duration 0.2 --connections 3 --rate 50 --json', url),
  'config:set': ({ check, leader, follower, other }) =>
    check(`config set ${leader.url} ${follower.name} --learner ${other.id}`, `learners ${other.name}`),
  'config:promote': ({ check, other }) => check(`config promote ${other.name}`, 'voters node1, node2, node3'),
  'leader:transfer': ({ check, other }) => check(`leader transfer ${other.name}`, other.name),
};

const REPLACEMENT: Scenarios = {
  'config:remove': ({ check, other }) => check(`member remove ${other.name}`, /voters node\d, node\d\./),
  'config:add': async ({ cluster, check, leader, other }) => {
    if (cluster.running().includes(other)) await cluster.kill(other);
    cluster.restartBlank(other, ['--join', leader.url, '--standby', '--tls', join(authorityDir, `${other.name}.pem`)]);
    await eventually('the node listens', () => cluster.client.status(other.url));
    await check(`member add ${other.id}=${other.url}`, /voters \w+, \w+, \w+\./);
  },
};

const EXCEPTIONS = {
  'node:rejoin': 'It starts a node, which has to reach its peers.',
  'log:verify': 'It judges the bytes on a disk, and only says to run it on the host.',
  'log:repair': 'It changes the bytes on a disk, and only says to run it on the host.',
};

let authorityDir: string;

it('covers every command that takes --server', () => {
  const manifest = readFileSync(new URL('../../../oclif.manifest.json', import.meta.url), 'utf8');
  const commands = Object.values<{ id: string; flags: object }>(JSON.parse(manifest).commands);
  const listed = { ...DATA, ...LOGS, ...ADMINISTRATION, ...REPLACEMENT, ...EXCEPTIONS };
  expect(Object.keys(listed).filter((id) => commands.every((command) => command.id !== id))).toEqual([]);
  expect(commands.filter(({ id, flags }) => 'server' in flags && !(id in listed)).map(({ id }) => id)).toEqual([]);
});

const IN_TURN = { concurrent: false };

// The two suites fill each other's waits for timeouts. Each runs one command at a time, so as not to overload the host.
describe.concurrent('a cluster with TLS whose advertised addresses are out of reach', () => {
  const getCluster = shareCluster(async (atEnd) => {
    authorityDir = join(temporaryDirectory(atEnd), 'tls');
    return await RealCluster.start(3, await CertificateAuthority.create(authorityDir), { ...STEADY_LEADER, atEnd });
  });

  describe.each(['a follower', 'a balancer'] as const)('through %s', IN_TURN, (route) => {
    it.for(Object.entries({ DATA, LOGS, ADMINISTRATION, REPLACEMENT }))(
      'runs the commands of %s',
      IN_TURN,
      async ([, scenarios], { onTestFinished: atEnd }) => {
        const laptop = await openLaptop(atEnd, getCluster(), route);
        for (const run of Object.values(scenarios)) await run(laptop);
      },
    );
  });

  it.for([
    ['the leader', 'unresolvable'],
    ['a follower', 'black hole'],
  ] as const)('is administered through %s (%s)', IN_TURN, async ([route, obstacle], { onTestFinished: atEnd }) => {
    const laptop = await openLaptop(atEnd, getCluster(), route, obstacle);
    for (const run of Object.values(ADMINISTRATION)) await run(laptop);
  });

  it.for(['/raft/reserve', '/raft/upgrade'])(
    'forwards %s only on request, and for an admin',
    IN_TURN,
    async (path, { onTestFinished: atEnd }) => {
      const { url, other, check } = await openLaptop(atEnd, getCluster(), 'a follower');
      const agents = new HttpAgents({}, new Credentials([join(authorityDir, 'ca.crt')]));
      atEnd(() => agents.destroy());
      const body = encodeUtf8(
        JSON.stringify(path === '/raft/reserve' ? { id: other.id, ttlMs: 60_000, owner: 'test' } : {}),
      );
      const post = async (role: 'read' | 'write' | 'admin', query: string) => {
        const token = CertificateAuthority.open(authorityDir).issueToken({ name: 'robot', role }, 1);
        const headers = { authorization: `Bearer ${token}` };
        return (await postToServer(agents, url, { path: path + query, headers, body, timeoutMs: 60_000 }, {})).status;
      };
      expect(await post('read', '?relay=true')).toBe(403);
      expect(await post('write', '?relay=true')).toBe(403);
      expect(await post('admin', '')).toBe(421);
      expect(await getCluster().client.locks('raft/stop/')).toEqual([]);
      expect(await post('admin', '?relay=true')).toBe(200);
      await check(`node may-stop ${other.name} --release`);
    },
  );

  it.for(['read', 'write'] as const)(
    'lets the role %s look, but not administer',
    IN_TURN,
    async (role, { onTestFinished: atEnd }) => {
      const { url, env, follower, other, check } = await openLaptop(atEnd, getCluster(), 'a follower');
      const file = await CertificateAuthority.open(authorityDir).issueFile(role, {
        name: role,
        role,
        hosts: [],
        days: 1,
      });
      const run = (line: string) => raft([...line.split(' '), '--server', url, '--tls', file], { env });
      await check(`node may-stop ${other.name} --reserve 10m --wait 60`);
      expect(await run('member list')).toMatchObject({ code: 0 });
      for (const line of [
        `node may-stop ${other.name} --release`,
        `member remove ${other.name}`,
        `leader transfer ${follower.name}`,
      ])
        expect(await run(line), line).toMatchObject({ code: 77 });
      await check(`node may-stop ${other.name} --release`);
    },
  );
});

describe.concurrent('a laptop with one address of a cluster without TLS', () => {
  it('leaves alone another cluster at the advertised addresses', IN_TURN, async ({ onTestFinished: atEnd }) => {
    const [cluster, local] = await Promise.all([
      RealCluster.start(3, undefined, { ...STEADY_LEADER, atEnd }),
      RealCluster.start(1, undefined, { atEnd }),
    ]);
    // Otherwise a new cluster may still append its feature level.
    await local.client.finishUpgrade();
    const [before] = await local.statuses();
    const laptop = await openLaptop(atEnd, cluster, 'a follower', local);
    // The status cannot tell this cluster from one that has replaced a member.
    for (const line of ['status', 'top --once'])
      expect(await laptop.start(line).ended).toMatchObject({
        code: 78,
        stdout: expect.stringContaining('Two clusters'),
      });
    for (const [id, run] of Object.entries(ADMINISTRATION)) if (id !== 'status' && id !== 'top') await run(laptop);
    expect(await local.statuses()).toMatchObject([{ lastIndex: before?.lastIndex }]);
  });

  it('keeps its safety checks while a node is down', IN_TURN, async ({ onTestFinished: atEnd }) => {
    const cluster = await RealCluster.start(3, undefined, { ...STEADY_LEADER, atEnd });
    const { start, check, leader, follower, other } = await openLaptop(atEnd, cluster, 'a follower');
    const balanced = await openLaptop(atEnd, cluster, 'a balancer');
    await cluster.kill(other);
    await eventually('the leader has noticed', async () =>
      (await cluster.client.status(leader.url)).members.find(({ id, isHeard }) => id === other.id && isHeard === false),
    );
    const expectRefusal = async (line: string, reason: string) => {
      const { code, stderr } = await start(line).ended;
      expect(stderr).toContain(reason);
      expect(code).not.toBe(0);
    };
    await expectRefusal(`node may-stop ${leader.name} --reserve 10m`, `${other.name} does not answer`);
    await expectRefusal(`node rejoin --data-dir ${other.dataDir}`, 'the leader, does not answer');
    await expectRefusal(`member remove ${follower.name}`, 'no majority');
    await balanced.check('backup kept --once');
    for (let i = 0; i < 3; i++) await balanced.check(`node may-stop ${other.name}`);
    await balanced.check(`member remove ${other.name} --dry-run`);
    await check(`member remove ${other.name}`);
    await cluster.kill(leader);
    await expectRefusal('leader show --timeout 1', 'No leader');
  });
});
