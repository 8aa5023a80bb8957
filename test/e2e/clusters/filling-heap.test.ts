import { execa } from 'execa';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PROGRAM = `
  import { setTimeout as sleep } from 'node:timers/promises';
  import { createServer, httpPeer, httpTransport } from ${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))};
  const [state, warnings] = [[], []];
  const logger = { info() {}, warn: (text) => text.includes('heap') && warnings.push(text) };
  const apply = (_, command) => (state.push(Array.from({ length: 1024 }, () => new Array(128).fill(0.5))), command);
  const server = createServer({ id: '1', dataDir: process.argv[1], apply, logger });
  const url = await httpTransport(server, { port: 0 });
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  while (server.status().role !== 'leader') await sleep(50);
  const waitFor = async (isAlmostFull) => {
    gc();
    while (server.stats().process.heap.isAlmostFull !== isAlmostFull) await sleep(50);
    return await (await fetch(new URL('/metrics', url))).text();
  };
  for (let i = 0; i < 75; i++) await server.command(new Uint8Array(1), { timeoutMs: 20_000 });
  const full = await waitFor(true);
  state.length = 0;
  const empty = await waitFor(false);
  await server.stop();
  console.log(JSON.stringify({ full, empty, warnings }));`;

it('reports a filling heap until data is deleted, however large the young generation is', async () => {
  const flags = ['--max-old-space-size=128', '--max-semi-space-size=64', '--expose-gc', '--input-type=module'];
  const args = [...flags, '--eval', PROGRAM, temporaryDirectory()];
  const { stdout } = await execa(process.execPath, args, { timeout: 50_000 });
  const { full, empty, warnings } = JSON.parse(stdout);
  const readLiveMib = (metrics: string) => Number(/^raft_heap_live_bytes (\d+)/m.exec(metrics)?.[1]) / 2 ** 20;
  expect(full).toContain(`raft_heap_max_bytes ${128 * 2 ** 20}\n`);
  expect(readLiveMib(full)).toBeGreaterThan(75);
  expect(readLiveMib(empty)).toBeLessThan(40);
  expect(warnings).toEqual([expect.stringContaining('NODE_OPTIONS=--max-old-space-size=256')]);
});

const QUEUE_PROGRAM = `
  import { setTimeout as sleep } from 'node:timers/promises';
  import { defineMachine, startNode } from ${JSON.stringify(new URL('../../../dist/index.js', import.meta.url))};
  const add = (jobs, job) => void jobs.push(job);
  const take = (jobs, count) => void jobs.splice(0, count);
  const sweep = (jobs) => void jobs.splice(0, jobs.length, 'swept');
  const timers = { sweep: (jobs) => (jobs[0] === 'due' ? 0 : undefined) };
  const mark = (jobs) => void jobs.fill('due', 0, 1);
  const commands = { add, take, sweep, mark };
  const machine = defineMachine({ name: 'queue', version: 1, state: () => [], commands, timers, queries: { first: (jobs) => jobs[0] } });
  const lines = [];
  const logger = { info: (text) => lines.push(text), warn: (text) => lines.push(text) };
  const node = await startNode({ machine, dataDir: process.argv[1], listen: '127.0.0.1:0', logger });
  const call = (name, input) => node.commands[name](input, { timeoutMs: 20_000 }).then(() => 'ok', ({ code }) => code);
  const waitFor = async (text) => {
    for (gc(); !lines.join().includes(text); ) await sleep(50);
  };
  const outcomes = {};
  const ballast = [];
  for (gc(); process.memoryUsage().heapUsed < 0.77 * 128 * 2 ** 20; gc())
    for (let i = 0; i < 4; i++) ballast.push(new Array(2 ** 17).fill(0.5));
  await waitFor('% full');
  outcomes.addToSmallState = await call('add', 'job');
  for (let i = 0; i < 12; i++) outcomes.addToLargeState = await call('add', String(i).padEnd(900_000));
  outcomes.take = await call('take', 1);
  await call('mark');
  while ((await node.queries.first()) !== 'swept') await sleep(50);
  ballast.length = 0;
  await waitFor('heap usage is down');
  outcomes.addWithRoom = await call('add', 'job');
  await node.stop();
  console.log(JSON.stringify(outcomes));`;

it('refuses only the commands that add to a large state, and only while the heap is full', async () => {
  const args = ['--max-old-space-size=128', '--expose-gc', '--input-type=module', '--eval', QUEUE_PROGRAM];
  const { stdout } = await execa(process.execPath, [...args, temporaryDirectory()], { timeout: 50_000 });
  const passed = { addToSmallState: 'ok', take: 'ok', addWithRoom: 'ok' };
  expect(JSON.parse(stdout)).toEqual({ ...passed, addToLargeState: 'state-full' });
});
