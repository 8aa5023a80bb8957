import { expect, it, onTestFinished } from 'vitest';
import { defineMachine, startNode } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it("a follower whose responses differ leaves its program's queries to the leader", async () => {
  const peers = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const warned = new Set<string>();
  const nodes = await Promise.all(
    peers.map(async (listen) => {
      const machine = defineMachine({
        name: 'host',
        version: 1,
        state: () => ({}),
        commands: { diverge: () => listen },
        queries: { address: () => listen },
      });
      const warn = (text: string) => void (text.includes('different responses') && warned.add(listen));
      const options = { machine, listen, peers, electionTimeoutMs: 1_500, logger: { info: () => {}, warn } };
      const node = await startNode({ ...options, dataDir: temporaryDirectory() });
      onTestFinished(() => node.stop());
      return node;
    }),
  );
  const patient = { timeoutMs: 60_000 };
  const listAnswerers = async () =>
    new Set(await Promise.all(nodes.map(({ queries }) => queries.address(undefined, patient))));
  expect(await listAnswerers()).toEqual(new Set(peers));

  await nodes[0]?.commands.diverge(undefined, patient);
  await eventually('both nodes know of the difference', () => warned.size === 2 || undefined);

  expect((await listAnswerers()).size).toBe(1);
});
