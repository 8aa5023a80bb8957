import { expect, it } from 'vitest';
import { NO_UPGRADES } from '../../../src/raft/machine-service.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import type { PeerRelease } from '../../../src/raft/model/peer-release.ts';
import { identifyMembers } from '../../../src/raft/runtime/membership.ts';
import { restoredCore } from '../../support/restored-core.ts';

/** Asks a leader at this feature level to add a node of this release. */
function addNode(release: PeerRelease, level: number) {
  const identity = { clusterId: 'cluster', incarnation: 'incarnation' };
  const context = {
    core: restoredCore({ size: 1, entries: 1 }),
    connection: { transport: {}, identify: async () => ({ ...identity, id: '2', ...release }) },
    self: { ...identity, id: '1' },
    clusterLevel: { current: level, upgrades: NO_UPGRADES },
  };
  const request = {
    voters: [{ id: nodeId('2'), url: 'http://node-2' }],
    learners: [],
    expectIndex: null,
    isForced: false,
  };
  return identifyMembers(request, context as unknown as Parameters<typeof identifyMembers>[1]);
}

it.each([
  [{ levelMax: 4 }, 0],
  [{ levelMax: 5, version: '0.14.0' }, 5],
  [{ levelMax: 5, version: '0.15.0' }, 6],
])('refuses a node with %j at level %i', async (release, level) => {
  await expect(addNode(release, level)).rejects.toThrow('too old for this cluster. Nothing was changed.');
});

it('adds a node of the last release', async () => {
  expect((await addNode({ levelMax: 6, version: '0.15.0' }, 6)).voters).toMatchObject([{ id: '2' }]);
});
