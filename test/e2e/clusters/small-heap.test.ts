import { expect, it, onTestFinished, vi } from 'vitest';
import { RealCluster, withElectionTimeout } from '../../support/real-cluster.ts';

it.each([
  { oldMib: 64, stateMib: 32 },
  { oldMib: 256, stateMib: 112 },
])("limits the store to $stateMib of $oldMib MiB with Node 24's young generation", async ({ oldMib, stateMib }) => {
  vi.stubEnv('NODE_OPTIONS', `--max-old-space-size=${oldMib} --max-semi-space-size=64`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const cluster = await RealCluster.start(1, undefined, withElectionTimeout(3_000));
  const response = await fetch(`${(await cluster.leader()).url}/metrics`);
  expect(await response.text()).toContain(`raft_state_max_bytes ${stateMib * 2 ** 20}\n`);
});
