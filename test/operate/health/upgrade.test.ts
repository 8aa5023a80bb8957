import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { describeUpgrade } from '../../../src/operate/health/upgrade.ts';
import { threeNodes } from './reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

it('names the nodes that keep new features off: old ones, and those that do not answer', () => {
  const upgraded = { status: { version: '2.0.0', level: 0, levelMax: 1 } };
  const old = { status: { version: '1.0.0', level: 0, levelMax: 0 } };
  const wordsOf = (changes: Parameters<typeof threeNodes>[0]) =>
    describeUpgrade(buildOverview(buildObservation(threeNodes(changes), { knownNodes: KNOWN }, 0), { isLocal: true }));

  expect(wordsOf({ 1: upgraded, 2: upgraded, 3: null })).toEqual([
    'Version 2.0.0; unknown on node3. New features stay off until node3 answers.',
  ]);
  expect(wordsOf({ 1: upgraded, 2: old, 3: null })).toEqual([
    'Versions: 2.0.0 on node1; 1.0.0 on node2; unknown on node3. New features stay off until node2 runs the new version and node3 answers.',
  ]);
});

it('does not suggest finishing the upgrade while a member is cut off from the leader', () => {
  const upgraded = { status: { version: '2.0.0', level: 0, levelMax: 1 } };
  const answers = threeNodes({ 1: upgraded, 2: upgraded, 3: upgraded });
  const describeWithCuts = (...links: readonly (readonly [from: number, to: number])[]) => {
    const userCuts = links.map(([from, to]) => ({ from: `http://node-${from}`, to: `http://node-${to}` }));
    const observation = buildObservation(answers, { knownNodes: KNOWN, userCuts }, 0);
    return describeUpgrade(buildOverview(observation, { isLocal: true })).join('\n');
  };

  expect(describeWithCuts([1, 3], [3, 1])).toBe('Version 2.0.0. New features stay off until node3 reaches the leader.');
  expect(describeWithCuts([1, 3])).toMatch(/raft upgrade finish .*upgrade backups and log tools first/);
  expect(describeWithCuts([2, 3], [3, 2])).toContain('raft upgrade finish');
});

it('a node that has not been added says nothing about an upgrade', () => {
  const added = { status: { members: [], level: 0, levelMax: 1, role: 'follower', leaderId: null } } as const;
  const answers = threeNodes({ 1: added }).slice(0, 1);
  const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: false });
  expect(describeUpgrade(overview).join(' ')).not.toContain('upgrade');
});

it('a new cluster that has not had a leader yet is not being upgraded', () => {
  const alone = { status: { level: 0, levelMax: 1, role: 'candidate', leaderId: null } } as const;
  const answers = threeNodes({ 1: alone, 2: alone, 3: alone });
  const overview = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: false });
  expect(describeUpgrade(overview)).toEqual(['Version 0.']);
});
