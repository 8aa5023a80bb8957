import { describe, expect, it } from 'vitest';
import { checkClusterId, deriveClusterId, digestPeers, hasBootstrappedBoth } from '../../src/node/cluster-id.ts';
import { openDataDirectory } from '../../src/node/data-directory.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { FakeDisk } from '../../src/testing/sim/world/disk.ts';

const MEMBERS = [{ id: nodeId('1'), url: 'http://127.0.0.1:1' }];
const refused = expect.objectContaining({ code: 'usage' });

describe('the id of a cluster', () => {
  it.each(['a', '~!', 'x'.repeat(128), deriveClusterId(MEMBERS)])('may be "%s"', (text) => {
    expect(checkClusterId(text)).toBe(text);
  });

  it.each(['', 'two words', 'line\nfeed', 'é', '\u2603', 'x'.repeat(129)])('is never %j', (text) => {
    expect(() => checkClusterId(text)).toThrow(refused);
  });

  it('is checked before anything is written in its name', async () => {
    const disk = new FakeDisk({ seed: 1 }).mount();
    const id = nodeId('1');
    const options = { disk, directory: 'data', id, name: 'node1', blankDirectory: 'initialize' } as const;
    await expect(openDataDirectory({ ...options, clusterId: '\u2603' }, MEMBERS)).rejects.toEqual(refused);
    expect(await disk.list('.')).toEqual([]);
  });
});

describe('a second bootstrap by a sole initial member', () => {
  const compose = (token: string, peers = MEMBERS) => `${digestPeers(peers)}-${token}`;
  const elsewhere = [{ id: nodeId('1'), url: 'http://127.0.0.1:2' }];
  const two = [...MEMBERS, { id: nodeId('2'), url: 'http://127.0.0.1:2' }];
  const random = '0b5f3a52-7c1e-4d0a-9f6b-2a8e4c7d1f30';

  it.each([
    ['both had --auto-join', compose('new'), compose('old')],
    ['only the second had --auto-join', compose('new'), deriveClusterId(MEMBERS)],
    ['only the first had --auto-join', deriveClusterId(MEMBERS), compose('old')],
  ])('is recognized if %s', (_name, clusterId, otherClusterId) => {
    expect(hasBootstrappedBoth({ clusterId, peers: MEMBERS }, otherClusterId)).toBe(true);
  });

  it.each([
    ['the same cluster', MEMBERS, compose('new'), compose('new')],
    ['an unrelated cluster', MEMBERS, compose('new'), compose('old', elsewhere)],
    ['a node that was recovered or restored', MEMBERS, random, compose('old')],
    ['a node that joined', [], compose('new'), compose('old')],
    ['one of several initial members', two, compose('a-b', two), compose('c-d', two)],
  ])('is not assumed for %s', (_name, peers, clusterId, otherClusterId) => {
    expect(hasBootstrappedBoth({ clusterId, peers }, otherClusterId)).toBe(false);
  });
});
