import { describe, expect, it } from 'vitest';
import { parsePeers } from '../../../src/client/addresses.ts';
import { checkClusterId, toClusterId } from '../../../src/node/cluster-id.ts';
import {
  type Answer,
  chooseLeader,
  decideBootstrap,
  decideRejoin,
  formatOffer,
  type Volume,
} from '../../../src/node/membership/decide.ts';
import { member, statusOf } from '../../cli/statuses.ts';

const PEERS = parsePeers('1=http://n1:1,2=http://n2:1,3=http://n3:1');
const OTHER_PEERS = parsePeers('1=http://n1:1,2=http://n2:1');

const urlOf = (id: string) => `http://n${id}:1`;
const node = (id: string, token = `t${id}`, peers = PEERS) => ({ id, token, peers });
const empty = (id: string, token = `t${id}`, peers = PEERS): Answer => ({
  type: 'empty',
  url: urlOf(id),
  id,
  offer: formatOffer({ token, peers }),
});
const withData = (id: string, clusterId: string, roster = clusterId): Answer => ({
  type: 'data',
  url: urlOf(id),
  id,
  clusterId,
  roster,
});
const silent = (id: string): Answer => ({ type: 'unknown', url: urlOf(id), problem: 'does not answer' });
const waiting = (text: string) => ({ type: 'wait', reason: expect.stringContaining(text) });

describe('a node with an unused token', () => {
  const allEmpty = [empty('1'), empty('2'), empty('3')];
  const first = decideBootstrap(node('1'), allEmpty);
  const clusterId = first.type === 'bootstrap' ? first.roster : '';

  it('bootstraps if it is the first initial member and all are empty', () => {
    expect(clusterId).toMatch(/^[0-9a-f]{8}-t1-t2-t3$/);
    expect(decideBootstrap(node('1'), [...allEmpty, empty('4')])).toEqual(first);
  });

  it.each(['2', '4'])('leaves the bootstrap to the first member, as node %s', (id) => {
    expect(decideBootstrap(node(id), allEmpty)).toEqual(waiting('node 1 bootstraps first'));
  });

  it.each([
    ['node 2 at http://n2:1 does not answer; node 3 at http://n3:1 does not', [empty('1'), silent('2'), silent('3')]],
    ['http://n4:1 (from --join) does not answer', [...allEmpty, silent('4')]],
    ['http://n3:1 is not node 3', [empty('1'), empty('2'), { ...empty('2'), url: urlOf('3') }]],
    ['node 2 has different --peers', [empty('1'), empty('2', 't2', OTHER_PEERS), empty('3')]],
    ['another process is running as node 1', [empty('1', 'other'), empty('2'), empty('3')]],
    ['different clusters', [empty('1'), withData('2', clusterId), withData('3', 'other')]],
  ])('waits: %s', (reason, answers) => {
    expect(decideBootstrap(node('1'), answers)).toMatchObject(waiting(reason));
  });

  it.each(['3', '4'])('says how to name other hosts if the initial ones are silent, as node %s', (id) => {
    expect(decideBootstrap(node(id), [silent('1'), silent('2'), id === '3' ? empty('3') : silent('3')])).toMatchObject({
      advice: expect.stringContaining('--join URL,URL'),
    });
  });

  it('follows a bootstrap that lists its token, even if another member has gone since', () => {
    expect(decideBootstrap(node('2'), [withData('1', clusterId), empty('2'), silent('3')])).toEqual(first);
  });

  it.each([
    ['a replaced volume', node('2', 'new')],
    ["another member's token", node('2', 't3')],
    ['other initial members', node('2', 't2', OTHER_PEERS)],
    ['an id that is not an initial one', node('4')],
  ])('never follows a bootstrap with %s', (_name, self) => {
    expect(decideBootstrap(self, [withData('1', clusterId)])).toEqual({ type: 'cluster-exists' });
  });

  it('does not bootstrap if all initial members are empty, but a later member has data', () => {
    expect(decideBootstrap(node('1'), [...allEmpty, withData('5', 'old')])).toEqual({ type: 'cluster-exists' });
  });

  it('goes on to join if several clusters answer, and none lists its token', () => {
    expect(decideBootstrap(node('3'), [withData('1', 'new'), withData('2', 'old')])).toEqual({
      type: 'cluster-exists',
    });
  });

  it('bootstraps although it cannot reach itself at its own address', () => {
    expect(decideBootstrap(node('1'), [silent('1'), empty('2'), empty('3')])).toEqual(first);
  });

  it.each([9, 10, 99])('composes a valid cluster id for %d initial members, which the last one follows', (count) => {
    const ids = Array.from({ length: count }, (_, position) => String(position + 1));
    const peers = parsePeers(ids.map((id) => `${id}=${urlOf(id)}`).join(','));
    const token = 'ff'.repeat(6);
    const answers = ids.map((id) => empty(id, token, peers));
    const decision = decideBootstrap(node('1', token, peers), answers);
    const roster = decision.type === 'bootstrap' ? decision.roster : '';
    const id = checkClusterId(toClusterId(roster, undefined));

    expect(id === roster).toBe(count === 9);
    expect(decideBootstrap(node(String(count), token, peers), [withData('1', id, roster)])).toEqual(decision);
  });

  describe('and --cluster-id', () => {
    const chosen = (id: string, token?: string) => ({ ...node(id, token), chosenId: 'mine' });
    const offer = (id: string): Answer => ({ type: 'empty', url: urlOf(id), id, offer: formatOffer(chosen(id)) });
    const decision = decideBootstrap(chosen('1'), ['1', '2', '3'].map(offer));
    const roster = decision.type === 'bootstrap' ? decision.roster : '';

    it('follows the roster that lists its token, and joins if only the id matches', () => {
      expect(decideBootstrap(chosen('2'), [withData('1', 'mine', roster)])).toEqual({ type: 'bootstrap', roster });
      expect(decideBootstrap(chosen('2', 'new'), [withData('1', 'mine', roster)])).toEqual({ type: 'cluster-exists' });
      expect(decideBootstrap(chosen('2'), [withData('1', 'recovered', roster)])).toEqual({ type: 'cluster-exists' });
    });

    it('waits for a member that has another one', () => {
      expect(decideBootstrap(chosen('1'), [offer('1'), empty('2'), offer('3')])).toEqual(waiting('--cluster-id'));
    });
  });
});

describe('a node that cannot bootstrap', () => {
  const volumeOf = (state: Volume['state'], clusterId?: string): Volume => ({
    id: '2',
    dataDir: '/data',
    state,
    clusterId,
    incarnation: clusterId && 'mine',
  });
  const leaderless = (clusterId: string, id: string) => ({ clusterId, nodes: [{ id, url: urlOf(id) }] });
  const led = (clusterId: string, id: string, members = [member(id, { url: urlOf(id) })]) => ({
    ...leaderless(clusterId, id),
    leader: statusOf(id, { clusterId, members, leaderUrl: urlOf(id) }),
  });

  it.each([
    ['empty', [], 'start'],
    ['empty', [null], 'rejoin'],
    ['empty', ['lost'], 'rejoin'],
    ['removed', [], 'rejoin'],
    ['removed', [null], 'start'],
    ['removed', ['mine'], 'start'],
    ['removed', ['later'], 'rejoin'],
    ['damaged', ['mine'], 'rejoin'],
    ['outdated', ['mine'], 'rejoin'],
  ] as const)('with a volume that is %s, and listed as %j: %s', (state, incarnations, type) => {
    const members = incarnations.map((incarnation) => member('2', { incarnation }));
    expect(decideRejoin(volumeOf(state, 'c'), statusOf('1', { members }))).toEqual({ type });
  });

  it.each(['removed', 'damaged'] as const)('waits for a leader and stable members if %s', (state) => {
    const configuration = { index: 5, phase: 'joint', waitsFor: [] } as const;
    expect(chooseLeader(volumeOf(state), [leaderless('c', '1')], { peers: PEERS })).toEqual({
      type: 'wait',
      reason: expect.stringMatching(/its cluster has no leader$/),
      advice: expect.stringContaining('raft recover plan'),
    });
    expect(decideRejoin(volumeOf(state), statusOf('1', { configuration }))).toEqual(waiting('membership change'));
  });

  it.each([
    ['only node 1 answered with data', false],
    ['node 1 bootstrapped without it, but never had a leader. A new cluster needs all nodes on one release', true],
  ])('advises no recovery if it is empty, and %s', (reason, isUnformed) => {
    expect(chooseLeader(volumeOf('empty'), [{ ...leaderless('c', '1'), isUnformed }], { peers: PEERS })).toEqual({
      ...waiting(reason),
      advice: expect.not.stringContaining('recover'),
    });
  });

  it('without --auto-join, joins only a cluster that matches its --cluster-id, or else its --peers', () => {
    const [seeds, unrelated] = [{ peers: PEERS, isExact: true }, led('c', '7', [member('7', { url: urlOf('1') })])];
    expect(chooseLeader(volumeOf('empty'), [led('c', '1')], seeds).type).toBe('leader');
    expect(chooseLeader(volumeOf('empty'), [unrelated], seeds)).toMatchObject(waiting('other members than --peers'));
    expect(chooseLeader(volumeOf('empty', 'c'), [unrelated], seeds).type).toBe('leader');
    expect(chooseLeader(volumeOf('empty', 'mine'), [led('c', '1')], seeds)).toEqual({
      ...waiting('--cluster-id is mine'),
      advice: expect.stringContaining('omit --cluster-id'),
    });
  });

  it.each([
    ['empty', []],
    ['damaged', []],
    ['running', [leaderless('c', '2')]],
  ] as const)('does not blame its cluster if it is %s and no other member answers', (state, clusters) => {
    expect(chooseLeader(volumeOf(state), clusters, { peers: PEERS })).toEqual({
      ...waiting('no other running member'),
      advice: expect.stringContaining('--join URL,URL'),
    });
  });

  it.each(['running', 'removed', 'outdated', 'damaged'] as const)(
    'never gives up %s data for another cluster',
    (state) => {
      expect(chooseLeader(volumeOf(state, 'old'), [led('new', '1')], { peers: PEERS })).toEqual({
        ...waiting('leads another cluster'),
        advice: expect.stringContaining('raft node rejoin --data-dir /data --server http://n1:1'),
      });
      expect(chooseLeader(volumeOf(state, 'old'), [led('new', '1'), led('old', '3')], { peers: PEERS })).toMatchObject({
        status: { clusterId: 'old' },
      });
    },
  );

  it('joins a recovered cluster with an empty volume, although an old volume is left', () => {
    expect(chooseLeader(volumeOf('empty'), [leaderless('old', '3'), led('new', '1')], { peers: PEERS })).toMatchObject({
      status: { clusterId: 'new' },
    });
  });

  it.each([
    ['both have a leader', 'empty', [led('a', '1'), led('b', '3')]],
    ['its data could be from either', 'damaged', [led('a', '1'), leaderless('b', '3')]],
    ['the leader has other members than --peers', 'empty', [led('a', '1', [member('2')]), leaderless('b', '3')]],
  ] as const)('names the volumes of two clusters if %s', (_name, state, clusters) => {
    expect(chooseLeader(volumeOf(state), clusters, { peers: PEERS })).toEqual({
      ...waiting('node 1 at http://n1:1 to a; node 3 at http://n3:1 to b'),
      advice: expect.stringContaining('raft node rejoin'),
    });
  });

  it.each(['empty', 'removed'] as const)('a node that is %s and is refused does not blame the cluster', (state) => {
    const clusters = [{ ...leaderless('c', '1'), refusal: 'It is on the deny list.' }];
    expect(chooseLeader(volumeOf(state), clusters, { peers: PEERS })).toMatchObject({
      reason: expect.stringContaining('refuse its certificate'),
      advice: 'It is on the deny list.',
    });
  });
});
