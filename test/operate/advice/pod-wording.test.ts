import { expect, it } from 'vitest';
import { rewriteForPods } from '../../../src/operate/advice/pod-wording.ts';
import { wordStep } from '../../../src/operate/advice/wording.ts';
import { renderClusterStatus } from '../../support/piped.ts';
import { breakWorld, listFaults } from './world.ts';

const NODE = { id: '2', name: 'raft-1', url: 'https://raft-1.raft:7600' };
const PODS = { names: new Map([[NODE.url, 'raft-1']]), runner: 'raft-0', mayDeleteClaim: true };

function breakPods(incident: string, isLocal = false) {
  const world = breakWorld(isLocal, 3, incident);
  for (const [i, node] of world.nodes.entries())
    Object.assign(node, { name: `raft-${i}`, url: `https://raft-${i}.raft:7600` });
  return world;
}

it.each([
  ['pod-crashed', 'kill.1'],
  ['pod-host-dead', 'die.3'],
  ['pod-majority-dead', 'die.23'],
  ['pod-majority-outdated', 'old-copy.23'],
  ['pod-returns-after-recovery', 'recover.1 start.2'],
  ['pod-old-cluster-revived', 'recover.1 start.23'],
])('%s reads as recorded', async (name, incident) => {
  const text = renderClusterStatus(breakPods(incident).poll(true));
  await expect(`$ raft status\n${text}\n`).toMatchFileSnapshot(`transcripts/${name}.txt`);
});

it('no pair of faults leads to a command for a host, or deletes a claim that may be the only copy', () => {
  const faults = listFaults(false);
  for (const incident of faults.flatMap((first) => faults.map((second) => `${first}.1 ${second}.2`))) {
    const world = breakPods(incident);
    const overview = world.poll(true);
    const text = renderClusterStatus(overview);
    // After a divergence, the log tools read copies of the volumes.
    expect(text, incident).not.toMatch(/^ +(raft(?! log (diff|dump) DIR)|journalctl|kill|ss|curl) |on its host/m);
    if (overview.leader === null || world.isDataAtRisk) expect(text, incident).not.toContain('delete pvc');
  }
});

it('local nodes and ordinary hosts do not become pods because the command runs in one', () => {
  for (const world of [breakPods('kill.2', true), breakWorld(false, 3, 'kill.2')])
    expect(world.poll(true).steps).toEqual(world.poll(false).steps);
  expect(renderClusterStatus(breakPods('kill.2').poll(false))).not.toContain('kubectl');
});

it.each([
  [{ action: 'remove' }, false],
  [{ action: 'rejoin', target: undefined }, false],
  [{ action: 'rejoin', target: undefined, stake: 'old-cluster' }, true],
  [{ action: 'rejoin', target: undefined, stake: 'other-cluster' }, true],
] as const)('%j keeps a claim that may be the only copy', (action, mayDeleteClaim) => {
  const step = wordStep(
    { ...action, nodes: [NODE] },
    { isLocal: false, isDataAtRisk: !mayDeleteClaim, pods: { ...PODS, mayDeleteClaim } },
  );
  expect(step.suggestions.join()).toContain('only copy');
  expect(step.suggestions.join()).not.toContain('delete pvc');
});

it.each([
  ['raft top   # press c', 'kubectl exec -it raft-0 -- raft top   # press c'],
  [
    'Save it: raft snapshot save a.snapshot',
    'Save it: (set -C; umask 077; kubectl exec raft-0 -- raft snapshot save - > a.snapshot && sync)',
  ],
  [
    'Start again: raft snapshot restore --help',
    'Start again: for a saved file, see docs/guides/containers.md#restore-a-snapshot-file, and for the continuous backup, the section before it',
  ],
  ['Send fewer reads.', 'Send fewer reads.'],
])('rewrites "%s" for a workstation', (line, expected) => {
  expect(rewriteForPods(line, PODS)).toBe(expected);
});
