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
  const add = (jobs, names) => void jobs.push(...names.map((to) => ({ to, tries: 0 })));
  const take = (jobs, count) => void jobs.splice(0, count);
  const machine = defineMachine({ name: 'queue', version: 1, state: () => [], commands: { add, take } });
  const logger = { info() {}, warn() {} };
  const node = await startNode({ machine, dataDir: process.argv[1], listen: '127.0.0.1:0', logger });
  const call = (name, input) => node.commands[name](input, { timeoutMs: 20_000 }).then(() => 'ok', ({ code }) => code);
  const addRows = () => (gc(), call('add', Array.from({ length: 4_000 }, (_, i) => 'user' + i + '@example.com')));
  const outcomes = {};
  do outcomes.add = await addRows();
  while (outcomes.add === 'ok');
  outcomes.usedShare = process.memoryUsage().heapUsed / 64 / 2 ** 20;
  const snapshot = await fetch(new URL('/raft/snapshot', node.url));
  await snapshot.body.pipeTo(new WritableStream());
  outcomes.snapshot = snapshot.status;
  outcomes.take = await call('take', 1e6);
  while ((await addRows()) !== 'ok') await sleep(50);
  await node.stop();
  console.log(JSON.stringify(outcomes));`;

it('brakes a state of small rows while its snapshot still fits, until rows are deleted', async () => {
  const args = ['--max-old-space-size=64', '--expose-gc', '--input-type=module', '--eval', QUEUE_PROGRAM];
  const { stdout } = await execa(process.execPath, [...args, temporaryDirectory()], { timeout: 50_000 });
  const { usedShare, ...outcomes } = JSON.parse(stdout);
  expect(outcomes).toEqual({ add: 'state-full', snapshot: 200, take: 'ok' });
  expect(usedShare).toBeLessThan(0.75);
});
