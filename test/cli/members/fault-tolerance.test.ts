import { expect, it, onTestFinished, vi } from 'vitest';
import { suggestUndo } from '../../../src/cli/members/fault-tolerance.ts';
import { buildClusterView } from '../../../src/client/admin/cluster-view.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { describeVoterChange } from '../../support/piped.ts';
import { member, statusOf } from '../statuses.ts';

/** Each digit is a node. Node 9 is a learner, which the change removes. */
function buildChange(before: string, after: string, down = '') {
  const members = [...before].map((id) => member(id, { isHeard: !down.includes(id) }));
  const leader = statusOf('1', { members: [...members, member('9', { part: 'learner' })] });
  const view = { ...buildClusterView([{ url: 'http://node-1', status: leader }], []), leader };
  const voters = [...after].map((id) => ({ id: nodeId(id), url: `http://node-${id}` }));
  return { view, members: { voters, learners: [] } };
}

it.each([
  ['123', '123', '', undefined],
  ['123', '2', '', 'Warning: No node can fail now: a majority is 1 of 1 voter.\nUNDO'],
  ['123', '124', '', '1 node can fail now: a majority is 2 of 3 voters.'],
  ['123', '12', '3', 'No node can fail now: a majority is 2 of 2 voters.'],
  ['12345', '123', '3', 'Warning: No node can fail now: a majority is 2 of 3 voters, and 1 is unreachable.\nUNDO'],
])('from voters %s to %s, with "%s" down', (before, after, down, text) => {
  expect(describeVoterChange(buildChange(before, after, down), 'UNDO')).toBe(text);
});

it('the undo for pods needs no host', () => {
  vi.stubEnv('KUBERNETES_SERVICE_HOST', '127.0.0.1');
  onTestFinished(() => void vi.unstubAllEnvs());
  const pods = [0, 1].map((i) => ({ id: nodeId(`${i + 1}`), url: `https://raft-${i}.raft:7600` }));
  const leader = statusOf('1', { members: pods.map(({ id, url }) => member(id, { url })) });
  const view = { ...buildChange('12', '1').view, leader };
  expect(suggestUndo({ view, members: { voters: pods.slice(0, 1), learners: [] } }).split('\n')).toEqual([
    'To undo this, keep or restore the number of replicas, and run: kubectl exec raft-0 -- raft config set 1=https://raft-0.raft:7600 2=https://raft-1.raft:7600',
  ]);
  expect(suggestUndo(buildChange('12', '1'))).toContain('raft node rejoin');
});

it('the undo restores learners too, and first rejoins the nodes that config set cannot start', () => {
  const local = [...'1239'].map((id) => ({ id, name: `n${id}`, url: `http://node-${id}` }));
  expect(suggestUndo(buildChange('123', '1'), local)).toBe('To undo this: raft config set n1 n2 n3 --learner n9');
  expect(suggestUndo(buildChange('123', '45'), local)).toMatch(/ n1 n2 n3 --learner n9 --yes$/);
  expect(suggestUndo(buildChange('123', '15'), local)).toMatch(/ n1 n2 n3 --learner n9$/);
  expect(suggestUndo(buildChange('124', '1'), local)).toMatch(
    /\(4\): raft node rejoin --data-dir DIR --server http:\/\/node-1\n.*raft config set 4=http:\/\/node-4 n1 n2 /,
  );
});
