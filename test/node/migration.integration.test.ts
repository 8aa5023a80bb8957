import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { assert, expect, it, onTestFinished } from 'vitest';
import { createClient, defineMachine, type RaftNode, startNode } from '../../src/index.ts';
import { decodeSnapshot } from '../../src/logfmt/snapshot.ts';
import { openDataDirectory, openDataDisk } from '../../src/node/data-directory.ts';
import { logIndex, nodeId } from '../../src/raft/model/brands.ts';
import { eventually } from '../support/eventually.ts';
import { reserveFixedPorts, reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { unpackFixture } from '../support/unpack-fixture.ts';

const PATIENT = { timeoutMs: 60_000 };
const RECORDED_PORT = 27_482;
const PLAN = { limit: 10 };

const openAccount = () => ({
  plan: PLAN,
  used: 0,
  odd: [-0, 1n, undefined, new Date(0), Uint8Array.of(1), new Set(['\ud800'])],
  get left() {
    return this.plan.limit - this.used;
  },
});
type Accounts = Map<string, ReturnType<typeof openAccount>>;

/** 0.4.0-migration.tar.br was recorded with this machine. */
const v1 = defineMachine({
  name: 'quota',
  version: 1,
  state: (): Accounts => new Map(),
  commands: {
    open: (accounts, name: string) => void accounts.set(name, openAccount()),
    use(accounts, name: string) {
      const account = accounts.get(name) ?? openAccount();
      account.used++;
      return [account.plan === PLAN, account.left];
    },
  },
});

function readNewestState(dataDir: string): Uint8Array | undefined {
  const name = readdirSync(join(dataDir, 'snapshots')).findLast((each) => each.endsWith('.snapshot'));
  return decodeSnapshot(readFileSync(join(dataDir, 'snapshots', String(name))))?.state;
}

/** Stops the nodes once each has applied what any of them has, so that their last snapshots have the same commands. */
async function stopWhenCaughtUp(nodes: readonly Pick<RaftNode, 'status' | 'stop'>[]): Promise<void> {
  const listApplied = () => nodes.map((node) => node.status().lastApplied);
  const highest = Math.max(...listApplied());
  await eventually('all have applied it', () => Math.min(...listApplied()) >= highest || undefined);
  await Promise.all(nodes.map((node) => node.stop()));
}

it.for([
  { name: 'without-migrate', migrate: undefined },
  { name: 'with-migrate', migrate: (old: Accounts) => old.set('new', openAccount()) },
])('replays an upgrade of 0.4.0 to the same state: $name', async ({ name, migrate }) => {
  const directory = temporaryDirectory();
  unpackFixture('releases/0.4.0-migration.tar.br', directory);
  const dataDir = join(directory, name, 'after');
  const oldState = readNewestState(dataDir);
  // The node gets no snapshot from after the upgrade, so that it must migrate too.
  rmSync(join(dataDir, 'snapshots'), { recursive: true });
  renameSync(join(directory, name, 'snapshots-before'), join(dataDir, 'snapshots'));

  using _port = await reserveFixedPorts([RECORDED_PORT]);
  await using node = await startNode({ machine: defineMachine({ ...v1, version: 2, previous: v1, migrate }), dataDir });
  await node.ready(PATIENT);
  await node.stop();

  const newState = readNewestState(dataDir);
  expect(Buffer.from(newState ?? '').toString()).toContain('"used",1');
  expect(newState).toEqual(oldState);
});

it('a leader finishes an upgrade at an index that its log had at the start, before a truncation', async () => {
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const dataDirs = peers.map(() => temporaryDirectory());
  const warnings: string[] = [];
  const start = async (machine: typeof v1, i: number) => {
    const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
    const options = { dataDir: String(dataDirs[i]), listen: peers[i], peers, electionTimeoutMs: 1_000, logger };
    const node = await startNode({ ...options, machine });
    onTestFinished(node.stop);
    return node;
  };
  const v2 = defineMachine({ ...v1, version: 2, previous: v1 });
  using client = createClient({ servers: peers, ...PATIENT });
  const first = await Promise.all([0, 1, 2].map((i) => start(v1, i)));
  await first[0]?.commands.open('ann', PATIENT);
  await stopWhenCaughtUp(first);
  const [directory, id] = [String(dataDirs[0]), nodeId('1')];
  const options = { directory, id, name: 'node1', clusterId: undefined, blankDirectory: 'refuse' } as const;
  const { store, recovered } = await openDataDirectory({ ...options, disk: await openDataDisk(directory) }, undefined);
  const [last] = await store.read(recovered.lastIndex, 1, 1);
  assert(last !== undefined);
  const uncommitted = Array.from({ length: 100 }, (_, i) => ({ ...last, index: logIndex(last.index + 1 + i) }));
  await store.persist({ entries: uncommitted });
  await store.close();
  const others = await Promise.all([1, 2].map((i) => start(v2, i)));
  await others[0]?.commands.use('ann', PATIENT);
  await (await start(v2, 0)).ready(PATIENT);
  await client.transferLeadership(id);

  expect(await client.finishUpgrade()).toMatchObject({ machineVersion: 2 });
  expect(warnings.join()).not.toContain('is cancelled');
});
