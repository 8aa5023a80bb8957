import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, type StartNodeOptions, startNode } from '../../../src/index.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const BRIEF = { timeoutMs: 300 };

const counter = defineMachine({
  name: 'counter',
  state: () => ({ total: 0 }),
  commands: { add: (state, amount: number) => (state.total += amount) },
  queries: { total: (state) => state.total },
});

/** Three initial members, and the address of a fourth node. */
async function planCluster() {
  const directory = temporaryDirectory();
  const addresses = (await reservePorts(4)).map((port) => `127.0.0.1:${port}`);
  const getDataDir = (position: number) => join(directory, String(position));
  const getOptions = (position: number): StartNodeOptions => ({
    dataDir: getDataDir(position),
    listen: addresses[position],
    peers: addresses.slice(0, 3),
    autoJoin: true,
    electionTimeoutMs: 500,
    logger: { info: () => {}, warn: () => {} },
  });
  const start = async (position: number) => {
    const node = await startNode({ ...getOptions(position), machine: counter });
    onTestFinished(node.stop);
    return node;
  };
  return { getDataDir, getOptions, start };
}

it('nodes start one after another, and calls, watches and tasks wait for the last one', async () => {
  const { getDataDir, start } = await planCluster();
  const first = await start(0);
  const second = await start(1);
  const sum = first.commands.add(2, PATIENT);
  const watch = second.watch.total(undefined, PATIENT);
  const watched = watch.next();
  const leader = first.client.leader(PATIENT);
  const leaders: string[] = [];

  await eventually('the node says why it waits', () =>
    first
      .ready(BRIEF)
      .catch(({ message }: Error) => /needs a leader or all initial members/.test(message) || undefined),
  );
  await expect(second.commands.add(1, BRIEF)).rejects.toMatchObject({ code: 'no-leader' });
  await expect(second.ready(BRIEF)).rejects.toMatchObject({ code: 'no-leader' });
  expect(() => first.status()).toThrow(/not ready/);
  expect(existsSync(join(getDataDir(0), 'node.json'))).toBe(false);
  for (const node of [first, second]) node.whileLeader(() => leaders.push(node.id));
  const third = await start(2);
  third.whileLeader(() => leaders.push(third.id));

  await Promise.all([first, second, third].map((node) => node.ready(PATIENT)));
  expect(await sum).toBe(2);
  expect([0, 2]).toContain((await watched).value);
  expect(leaders).toContain((await leader).id);
  await watch.return();
});

it('stop ends the wait of a node and of its calls', async () => {
  const node = await (await planCluster()).start(0);
  const calls = Promise.allSettled([
    node.commands.add(1, PATIENT),
    node.queries.total(undefined, PATIENT),
    node.ready(PATIENT),
  ]);
  const watched = node.watch.total(undefined, PATIENT).next();
  const leader = node.client.leader(PATIENT).catch(({ code }) => code);

  await node.stop();

  expect(await leader).toBe('unreachable');
  expect(await calls).toMatchObject(Array(3).fill({ reason: { code: 'stopping' } }));
  expect(await watched).toMatchObject({ done: true });
  expect(await node.stopped).toBeNull();
});

it('node.client waits while the port of its node is closed', async () => {
  const { getOptions } = await planCluster();
  // Nothing listens at the advertised address, as between a wait and a run.
  const [port] = await reservePorts(1);
  await using node = await startNode({ ...getOptions(3), advertise: `127.0.0.1:${port}` });

  await expect(node.client.put('key', 'value', BRIEF)).rejects.toMatchObject({ code: 'no-leader' });
});

it('a node votes again after its data is lost or damaged, a fourth joins, and a removed one stays out', async () => {
  const { getDataDir, start } = await planCluster();
  const [first, second, third] = await Promise.all([start(0), start(1), start(2)]);
  await Promise.all([first, second, third].map((node) => node.ready(PATIENT)));
  await first.commands.add(1, PATIENT);

  await third.stop();
  rmSync(getDataDir(2), { recursive: true });
  const wiped = await start(2);
  expect(await wiped.queries.total(undefined, PATIENT)).toBe(1);
  await wiped.ready(PATIENT);
  await second.stop();
  expect(await wiped.commands.add(1, PATIENT)).toBe(2);

  writeFileSync(join(getDataDir(1), 'state'), 'damaged');
  const damaged = await start(1);
  expect(await damaged.commands.add(1, PATIENT)).toBe(3);
  await damaged.ready(PATIENT);

  const fourth = await start(3);
  await fourth.ready(PATIENT);
  const { members } = fourth.status();
  expect(members.map(({ part }) => part)).toEqual(Array(4).fill('voter'));

  const voters = members.filter(({ id }) => id !== fourth.id).map(({ id, url }) => ({ id, url: url ?? undefined }));
  await eventually('the fourth node is removed', () =>
    first.client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: false }),
  );
  await eventually('it stays out', () =>
    fourth.ready(BRIEF).catch(({ message }: Error) => /removed from the cluster/.test(message) || undefined),
  );
  await fourth.stop();
  expect(await fourth.stopped).toBeNull();
});

it('refuses options that contradict autoJoin, and a directory with other files', async () => {
  const { getOptions } = await planCluster();
  for (const wrong of [{ peers: undefined }, { learner: true }, { clusterId: 'mine' }])
    await expect(startNode({ ...getOptions(0), ...wrong })).rejects.toMatchObject({ code: 'usage' });

  const dataDir = temporaryDirectory();
  writeFileSync(join(dataDir, 'notes.txt'), '');
  await expect(startNode({ ...getOptions(0), dataDir })).rejects.toMatchObject({ code: 'configuration' });
});
