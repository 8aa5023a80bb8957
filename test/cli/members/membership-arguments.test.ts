import { expect, it } from 'vitest';
import {
  isAlreadyRemoved,
  rejectDuplicateMembers,
  resolveMemberIds,
  splitMemberArguments,
} from '../../../src/cli/members/arguments.ts';
import { splitNodeNames } from '../../../src/cli/node/arguments.ts';
import type { ClusterView } from '../../../src/client/admin/cluster-view.ts';
import { Link } from '../../../src/client/link.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { member, statusOf } from '../statuses.ts';

const view: ClusterView = {
  answers: [],
  leader: undefined,
  unresponsiveLeaderId: undefined,
  membersSource: undefined,
  link: new Link(),
  responseSummary: '0 of 3 nodes answered',
  remembered: [],
  known: [
    { id: '1', name: 'node1', url: 'http://a:1' },
    { id: '2', name: 'node2', url: 'http://b:2' },
    { id: '3', name: 'east,3', url: 'http://c:3' },
  ],
};

it('nodes can be separated by commas, unless a comma belongs to a name', () => {
  expect(splitMemberArguments(view, ['node1,node2', 'east,3'])).toEqual(['node1', 'node2', 'east,3']);
  expect(splitNodeNames(['node1,', ' node2'])).toEqual(['node1', 'node2']);
  // Without names, a command would take all nodes.
  expect([splitNodeNames([]), splitNodeNames(['']), splitNodeNames([','])]).toEqual([[], [''], [',']]);
});

it('a node that is given by its name and its id is one node', () => {
  expect(resolveMemberIds(view, ['node1', '1,2'])).toEqual(['1', '2']);
});

it('a complete list of members has each of them once', () => {
  const [one, two] = [
    { id: nodeId('1'), url: 'http://a:1' },
    { id: nodeId('2'), url: 'http://b:2' },
  ];
  expect(() => rejectDuplicateMembers(view, { voters: [one, two], learners: [] })).not.toThrow();
  expect(() => rejectDuplicateMembers(view, { voters: [one, one, two], learners: [] })).toThrow(
    'node1 is listed twice.',
  );
  expect(() => rejectDuplicateMembers(view, { voters: [one, two], learners: [two] })).toThrow('node2 is listed twice.');
});

it('a node counts as removed only if it cannot be a member', () => {
  const withMembers = (...ids: string[]) => ({
    ...view,
    leader: statusOf('1', { members: ids.map((id) => member(id)) }),
  });
  const listRemoved = (...ids: string[]) =>
    ['node1', 'node2', 'node4', '5', 'e:5', ''].filter((text) => isAlreadyRemoved(withMembers(...ids), text));
  expect(listRemoved('1')).toEqual(['node2', 'node4', '5', 'e:5']);
  // The name of member 4 is unknown.
  expect(listRemoved('1', '4')).toEqual(['node2', '5', 'e:5']);
  expect(() => isAlreadyRemoved(withMembers('1'), 'leader')).toThrow('each run would remove another node');
  expect(() => resolveMemberIds(withMembers('1'), ['2'])).toThrow('node2 is not a member');
});

it('a change takes "leader" for the leader only if no member could have that name', () => {
  const led = { ...view, leader: statusOf('1', { members: [member('1')] }) };
  expect(resolveMemberIds(led, ['leader'])).toEqual(['1']);
  const known = [...view.known, { id: '4', name: null, url: '' }];
  expect(() => resolveMemberIds({ ...led, known }, ['leader'])).toThrow('could also be the name of node 4');
});
