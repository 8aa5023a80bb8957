import { readdirSync } from 'node:fs';
import { beforeEach, expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import type { RaftClient } from '../../../src/client/client-types.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { LEASE_LEVEL } from '../../../src/raft/model/level.ts';
import { Counters } from '../../support/counters.ts';
import { eventually } from '../../support/eventually.ts';
import { loadLastRelease, type OldRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, type RealNode, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { scaled } from '../../support/scale.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

beforeEach(requireReleaseHistory);

/** Of each version. */
const CLIENTS = 2;

/** The nodes need more of two cores than their clients do. */
const PAUSE_MS = 5;

/** How many steps are acknowledged between two nodes. */
const STEPS = 50;

/** Four times the default, so that a busy machine elects only if a leader has gone. */
const ELECTION_TIMEOUT_MS = 1_000;

/** A write that takes longer fails, and the test with it. An election usually takes one or two timeouts. */
const WRITE_MS_MAX = 20 * ELECTION_TIMEOUT_MS;

const SCENARIOS = [
  { size: 3, isSecure: false },
  { size: 3, isSecure: true },
  { size: 5, isSecure: false },
  { size: 5, isSecure: true },
].slice(0, scaled(1, 4));

for (const { size, isSecure } of SCENARIOS) {
  const name = `${size} nodes of the last release ${isSecure ? 'with' : 'without'} TLS`;
  it(`${name} are upgraded one by one under load, and go back`, async ({ annotate }) => {
    const old = await loadLastRelease();
    const authority = isSecure ? await CertificateAuthority.create(temporaryDirectory()) : undefined;
    const flags = ['--election-timeout-ms', String(ELECTION_TIMEOUT_MS)];
    const cluster = await RealCluster.start(size, authority, { program: old.program, flags });
    const counters = Counters.startWith(
      cluster,
      Array.from({ length: CLIENTS }, () => connectBoth(cluster, old)).flat(),
      PAUSE_MS,
    );
    await counters.more(STEPS);
    const stopLocks = await contendForLocks(cluster, old);
    const term = await newestTerm(cluster);

    await replaceAll(cluster, counters, THIS_PROGRAM);
    await replaceAll(cluster, counters, old.program);
    await counters.stop();
    await stopLocks();

    const elections = (await newestTerm(cluster)) - term;
    const [gapMs, writeMs] = [counters.longestGapMs, counters.longestStepMs].map(Math.round);
    await annotate(
      `${counters.acknowledged} writes, ${elections} elections, longest time without a write ${gapMs} ms, longest write ${writeMs} ms`,
    );
    expect(await counters.total()).toBe(counters.acknowledged);
    await expectWhole(cluster);
  });
}

/** A client of this version, and one of the old release. */
function connectBoth(cluster: RealCluster, old: OldRelease): readonly RaftClient[] {
  const options = { servers: cluster.nodes.map(({ url }) => url), timeoutMs: WRITE_MS_MAX };
  const { credentials } = cluster;
  const oldCredentials = credentials && new old.library.Credentials(credentials.files);
  return [
    createClient({ ...options, credentials }),
    old.library.createClient({ ...options, credentials: oldCredentials }),
  ];
}

/** Each version holds a lock of its own throughout, and both take turns with a third. The result ends that, and checks it. */
async function contendForLocks(cluster: RealCluster, old: OldRelease): Promise<() => Promise<void>> {
  await eventually(
    'locks are enabled',
    async () => (await cluster.statuses()).every(({ level = 0 }) => level >= LEASE_LEVEL) || undefined,
  );
  const clients = connectBoth(cluster, old);
  const options = { ttlMs: 3 * WRITE_MS_MAX };
  const held = await Promise.all(clients.map((client, i) => client.lock(`held-${i}`, options)));
  const tokens: number[] = [];
  let holders = 0;
  let isStopped = false;
  const takeTurns = async (client: RaftClient) => {
    while (!isStopped) {
      const lock = await client.lock('shared', options);
      tokens.push(lock.token);
      expect(++holders).toBe(1);
      await client.transaction({
        conditions: [{ lock: 'shared', token: lock.token }],
        changes: [{ op: 'put', key: 'holder', value: String(lock.token) }],
      });
      holders--;
      await lock.release();
    }
  };
  const turns = Promise.all(clients.map(takeTurns));
  // A failure is reported when the turns are awaited.
  turns.catch(() => {});
  return async () => {
    isStopped = true;
    await turns;
    expect(tokens.length).toBeGreaterThan(clients.length);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect((await cluster.client.locks('held-')).map(({ holders }) => holders[0]?.token)).toEqual(
      held.map(({ token }) => token),
    );
    for (const lock of held) expect(await lock.release()).toBe(true);
    for (const client of clients) client.close();
  };
}

/** Replaces the program of each node, the leader's in the middle; that one is killed instead of asked to stop. */
async function replaceAll(cluster: RealCluster, counters: Counters, program: string): Promise<void> {
  const leader = await cluster.leader();
  const others = cluster.nodes.filter((node) => node !== leader);
  const order = others.toSpliced(others.length / 2, 0, leader);
  for (const node of order) {
    await (node === leader ? cluster.kill(node) : cluster.stop(node));
    cluster.restart(node, [], program);
    await caughtUp(cluster, node);
    await counters.more(STEPS);
  }
}

/** What an operator waits for before the next node: this one has everything that was committed when it came back. */
async function caughtUp(cluster: RealCluster, node: RealNode): Promise<void> {
  const leader = await cluster.leader();
  const { commitIndex } = await cluster.client.status(leader.url);
  await eventually(`${node.name} has caught up`, async () => {
    const { lastApplied } = await cluster.client.status(node.url);
    return lastApplied >= commitIndex || undefined;
  });
}

async function newestTerm(cluster: RealCluster): Promise<number> {
  return Math.max(...(await cluster.statuses()).map(({ term }) => term));
}

/** All nodes are members, have the same log, and none of them had to begin again. */
async function expectWhole(cluster: RealCluster): Promise<void> {
  await cluster.settle();
  await cluster.expectEqualLogs();
  for (const status of await cluster.statuses()) {
    expect(status.isOutdated).toBe(false);
    expect(status.members.map(({ id, part }) => ({ id, part }))).toEqual(
      cluster.nodes.map(({ id }) => ({ id, part: 'voter' })),
    );
  }
  const kept = cluster.nodes
    .flatMap(({ dataDir }) => readdirSync(dataDir))
    .filter((name) => name.startsWith('before-rejoin'));
  expect(kept).toEqual([]);
}
