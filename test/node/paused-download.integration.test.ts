import { readdirSync } from 'node:fs';
import { expect, it, vi } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { readSnapshot } from '../../src/logfmt/snapshot.ts';
import { eventually } from '../support/eventually.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

it('a download starts before its snapshot is complete, and its pause ends with its connection', async () => {
  let [isEndless, hasEnded] = [false, false];
  function* snapshot() {
    try {
      while (isEndless) yield new Uint8Array(64);
    } finally {
      hasEnded = isEndless;
    }
  }
  const machine = {
    apply: () => Uint8Array.of(1),
    query: () => Uint8Array.of(1),
    hash: () => 1,
    snapshot,
    restore() {},
  };
  const logger = { info() {}, warn: vi.fn() };
  await using node = await startNode({ machine, dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger });
  await node.client.command('x', PATIENT);
  using _noContainer = vi.spyOn(process, 'constrainedMemory').mockReturnValue(0);
  using _spy = vi.spyOn(process, 'availableMemory').mockReturnValue(0);
  isEndless = true;

  const responses = await Promise.all([1, 2].map(() => fetch(`${node.url}/raft/snapshot`)));
  const { lastApplied } = node.status();
  const write = node.client.command('x', PATIENT);
  await eventually('the write is committed', () => node.status().commitIndex > lastApplied);
  await responses[0]?.body?.cancel();
  await eventually('one snapshot is given up', () => hasEnded);
  expect(node.status().lastApplied).toBe(lastApplied);
  await responses[1]?.body?.cancel();

  expect((await write).index).toBeGreaterThan(lastApplied);
  expect(logger.warn.mock.calls.join()).not.toContain('unexpectedly');
});

it("a client that does not read a defined machine's snapshot delays no command, and loses nothing", async () => {
  const state = () => Array.from({ length: 60 }, (_, i) => new Uint8Array(2 ** 20).fill(i));
  const machine = defineMachine({ name: 'm', state, commands: { run: () => 1 } });
  const dataDir = temporaryDirectory();
  await using node = await startNode({ machine, dataDir, listen: '127.0.0.1:0' });
  await node.commands.run(undefined, PATIENT);
  using _noContainer = vi.spyOn(process, 'constrainedMemory').mockReturnValue(0);
  using _spy = vi.spyOn(process, 'availableMemory').mockReturnValue(0);

  const response = await fetch(`${node.url}/raft/snapshot`);

  expect(await node.commands.run(undefined, PATIENT)).toBe(1);
  const bytes = Buffer.from(await response.arrayBuffer());
  const snapshot = await readSnapshot(async (position, length) => bytes.subarray(position, position + length));
  expect(snapshot?.state.length).toBeGreaterThan(60 * 2 ** 20);
  expect(readdirSync(dataDir).join()).not.toContain('download');
});
