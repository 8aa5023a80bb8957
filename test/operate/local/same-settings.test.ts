import { expect, it } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { type ClusterUpOptions, getInheritedFlags, requireSameSettings } from '../../../src/operate/local/prepare.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

it.each<[Partial<ClusterUpOptions>, running: boolean, stopped: boolean]>([
  [{}, true, true],
  [{ count: 2, basePort: 7000, machine: 'kv', electionTimeoutMs: DEFAULT_TIMING.electionTimeoutMsMin }, true, true],
  [{ basePort: 0 }, true, true],
  [{ electionTimeoutMs: 999 }, false, true],
  [{ machineFile: '/moved.js' }, false, true],
  [{ count: 3 }, false, false],
  [{ basePort: 7001 }, false, false],
  [{ machine: 'echo' }, false, false],
  [{ tls: true }, false, false],
])('--if-needed with %j accepts a running cluster: %s, and a stopped one: %s', async (flags, ...expected) => {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [7000, 7001] });
  const options = { dir: cluster.dir, count: undefined, basePort: undefined, machine: undefined, ...flags };
  for (const [position, isAccepted] of expected.entries()) {
    const check = () => requireSameSettings(cluster, options, position === 0);
    if (isAccepted) check();
    else expect(check).toThrow(expect.objectContaining({ code: 'configuration' }));
  }
});

it('suggests another cluster with the same settings', async () => {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'echo', ports: [7000] });
  expect(getInheritedFlags({ ...cluster, electionTimeoutMs: 999 })).toEqual({
    tls: false,
    machine: 'echo',
    'election-timeout-ms': '999',
  });
});
