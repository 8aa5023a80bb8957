import { readdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../src/index.ts';
import { defineTill } from '../support/differing-cluster.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

it("a follower whose results differ downloads the leader's state of 40 MB", async () => {
  const peers = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const repairedDirectories: string[] = [];
  const nodes = await Promise.all(
    peers.map(async (listen, position) => {
      const dataDir = temporaryDirectory();
      const warn = (text: string) => void (text.includes("took the leader's") && repairedDirectories.push(dataDir));
      const options = { dataDir, listen, peers, electionTimeoutMs: 3_000, logger: { info: () => {}, warn } };
      const node = await startNode({ ...options, machine: defineTill(() => 10 + position) });
      onTestFinished(() => node.stop());
      return node;
    }),
  );
  const patient = { timeoutMs: 60_000 };
  await nodes[0]?.commands.fill(40_000, patient);

  const revenue = await nodes[0]?.commands.sell(undefined, patient);
  const dataDir = await eventually('the follower is repaired', () => repairedDirectories[0]);

  for (const { queries } of nodes) expect(await queries.revenue(undefined, patient)).toBe(revenue);
  expect(readdirSync(dataDir)).toContainEqual(expect.stringMatching(/^before-repair-\d+-\d+\.snapshot$/));
});
