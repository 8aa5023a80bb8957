import { expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { findProblems, latency, statsWith, threeNodes } from '../reports.ts';

const AVOIDING = { stats: { avoidsLeading: true } };
const heap = { liveBytes: 150, bytesMax: 200, isAlmostFull: true };
const FULL_HEAP = { stats: { process: { cpu: 0.1, cpuMs: 0, memoryBytes: 0, heap } } };
const SLOW_DISK = { stats: { latencies: { ...statsWith().latencies, disk: latency(300) } } };

function listAdvice(nodes: Parameters<typeof threeNodes>[0]) {
  const knownNodes = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
  const problems = findProblems(buildObservation(threeNodes(nodes), { knownNodes }, 0), { isLocal: false });
  return Object.fromEntries(problems.map(({ code, suggestions }) => [code, suggestions[0]]));
}

it.each([
  ['any other voter', {}, 'raft leader transfer'],
  ['the voter without the setting', { 2: AVOIDING }, 'raft leader transfer node3'],
  ['the voter that runs', { 3: null }, 'raft leader transfer'],
  [
    'a voter with a problem, but later',
    { 2: AVOIDING, 3: FULL_HEAP },
    'Once the problems above are solved: raft leader transfer',
  ],
  ['the voter without a problem', { 2: FULL_HEAP }, 'raft leader transfer node3'],
  ['the healthy voter', { 2: SLOW_DISK }, 'raft leader transfer node3'],
])('a leader that avoids leading should transfer to %s', (_, others, command) => {
  expect(listAdvice({ 1: AVOIDING, ...others })['unwanted-leader']).toBe(command);
});

it.each([
  ['it follows', { 3: AVOIDING }],
  ['all do', { 1: AVOIDING, 2: AVOIDING, 3: AVOIDING }],
  ['the only other choice is down', { 1: AVOIDING, 2: AVOIDING, 3: null }],
])('a node that avoids leading is no problem if %s', (_, nodes) => {
  expect(listAdvice(nodes)).not.toHaveProperty('unwanted-leader');
});

it('a slow leader should transfer to such a node only if no other would do', () => {
  expect(listAdvice({ 1: SLOW_DISK, 2: AVOIDING })['slow-disk']).toBe('raft leader transfer node3');
  expect(listAdvice({ 1: SLOW_DISK, 2: AVOIDING, 3: AVOIDING })['slow-disk']).toBe('raft leader transfer');
});
