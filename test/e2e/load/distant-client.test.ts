import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { RealCluster, shareCluster, withElectionTimeout } from '../../support/real-cluster.ts';
import { openSlowLink } from '../../support/slow-link.ts';
import { type AtEnd, temporaryDirectory } from '../../support/temporary-directory.ts';
import { startRaft } from '../commands/runner.ts';

const ROUND_TRIP_MS = 600;

/** The arguments of each command that can run beside the others. `LEADER` and `OTHER` stand for nodes, and `INDEX` for a write. */
const ARGUMENTS: Record<string, readonly string[]> = {
  'node:may-stop': ['OTHER'],
  'leader:transfer': ['LEADER'],
  backup: ['kept', '--once'],
  bench: ['--duration', '3', '--connections', '1'],
  'config:remove': ['OTHER', '--dry-run'],
  'config:get': [],
  'log:bisect': ['--when', '"color" in state'],
  'log:blame': ['color'],
  'log:diff': [],
  'log:dump': [],
  'log:export': [],
  'log:inspect': [],
  'log:state': [],
  'log:stats': [],
  lock: ['job', '--', 'true'],
  status: [],
  top: ['--once'],
  'leader:show': [],
  'upgrade:finish': [],
  'snapshot:save': ['saved'],
  'kv:watch': ['color', '--from', '1', '--count', '1'],
  'kv:cas': ['color', 'blue', 'blue'],
  'kv:delete': ['shape'],
  'kv:get': ['color'],
  'kv:import': ['-'],
  'kv:increment': ['count'],
  'kv:list': [],
  'kv:put': ['a', '1'],
  'kv:touch': ['color', '--ttl', '1h'],
  'kv:txn': ['--put', 'b=1'],
  'kv:undo': ['INDEX', '--dry-run'],
  'kv:usage': [],
  command: ['put c 1'],
  query: ['get color'],
};
const CHANGING_MEMBERS = ['config:set', 'config:promote', 'config:add', 'node:rejoin'];
const REFUSING_SERVER = ['log:verify', 'log:repair'];

/**
 * Starting a command takes far more CPU time than its requests. Several starts at once would stall the nodes and the
 * links, and use up the timeouts of the commands that are already waiting. So each begins after the last has connected.
 */
let lastStart: Promise<unknown> = Promise.resolve();

async function startCluster(atEnd: AtEnd): Promise<RealCluster> {
  const authority = await CertificateAuthority.create(join(temporaryDirectory(atEnd), 'tls'));
  const cluster = await RealCluster.start(3, authority, { ...withElectionTimeout(3_000), atEnd });
  await cluster.client.put('color', 'blue');
  await cluster.client.put('mistake', '1');
  return cluster;
}

/** Opens the longest path to a leader: a tunnel to a follower, from a host that reaches no other node. */
async function openLaptop(cluster: RealCluster, atEnd: AtEnd) {
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const [follower, other] = [requirePresent(followers[0], 'a follower'), requirePresent(followers[1], 'another')];
  const mistake = await cluster.client.getItem('mistake');
  const urls = cluster.nodes.map(({ url }) => url);
  const link = await openSlowLink(follower.url, urls, { roundTripMs: ROUND_TRIP_MS, connectMs: ROUND_TRIP_MS });
  atEnd(() => link[Symbol.dispose]());
  const options = { cwd: temporaryDirectory(atEnd), input: '{"key":"size","value":"1"}' };
  const flags = [link.flag, `--tls=${cluster.credentials?.files.join(',')}`];
  const start = (id: string, args: readonly string[], env: Record<string, string> = link.env) => {
    const names: Record<string, string> = { LEADER: leader.name, OTHER: other.name, INDEX: String(mistake?.index) };
    const named = args.map((each) => names[each] ?? each);
    const started = lastStart.then(async () => {
      const command = startRaft([...id.split(':'), ...flags, ...named], { ...options, env });
      atEnd(() => void command.child.kill('SIGKILL'));
      await Promise.race([link.waitForClient(), command.ended]);
      return command;
    });
    lastStart = started.catch(() => {});
    return started;
  };
  const check = async (id: string, args: readonly string[]) => {
    const { code, stdout, stderr } = await (await start(id, args)).ended;
    // A loaded host has slow writes, which `status` reports with exit code 1.
    if (id === 'status' || id === 'top') expect(stdout, stderr).toMatch(new RegExp(`${leader.name} .*leader`));
    else expect(code, `${id}\n${stdout}${stderr}`).toBe(0);
  };
  return { follower, other, start, check };
}

it('covers every command that takes --server', () => {
  const manifest = readFileSync(new URL('../../../oclif.manifest.json', import.meta.url), 'utf8');
  const commands = Object.values<{ id: string; flags: object }>(JSON.parse(manifest).commands);
  const ids = commands.filter(({ flags }) => 'server' in flags).map(({ id }) => id);
  expect([...Object.keys(ARGUMENTS), ...CHANGING_MEMBERS, ...REFUSING_SERVER].sort()).toEqual(ids.sort());
});

// The commands keep their default timeouts, so one that is too short for this distance fails.
describe.concurrent(`over TLS at a round trip of ${ROUND_TRIP_MS} ms`, () => {
  const getCluster = shareCluster(startCluster);
  // This one starts before the tests too, so that its nodes do not load while commands are waiting.
  const getChangingCluster = shareCluster(startCluster);

  it(CHANGING_MEMBERS.join(', '), async ({ onTestFinished: atEnd }) => {
    const cluster = getChangingCluster();
    const { follower, other, start, check } = await openLaptop(cluster, atEnd);
    await check('config:set', ['LEADER', follower.name, '--learner', 'OTHER']);
    await Promise.all([check('config:promote', ['OTHER']), check('config:add', [follower.url])]);
    await cluster.kill(other);
    // A node has to reach its peers, so only `--server` is distant.
    const rejoin = await start('node:rejoin', ['--data-dir', other.dataDir], {});
    await rejoin.line(/is now a voter/);
  });

  it.for(Object.entries(ARGUMENTS))('%s', async ([id, args], { onTestFinished: atEnd }) => {
    await (await openLaptop(getCluster(), atEnd)).check(id, args);
  });
});
