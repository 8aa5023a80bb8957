import { expect, it } from 'vitest';
import { getCurrentProgramArgs } from '../../../src/operate/local/launch.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';

it('more nodes than processors get one thread each for the work of V8', () => {
  const nodes = Array.from({ length: 1_000 }, (_, i) => ({
    id: nodeId(String(i + 1)),
    name: `node${i + 1}`,
    url: '',
    dataDir: '',
    outputPath: '',
    established: true,
    joins: null,
  }));
  const cluster = { dir: '', clusterId: '', machine: 'kv', initialPeers: [], nodes, removed: [] };

  expect(getCurrentProgramArgs(cluster)).toContain('--v8-pool-size=1');
});
