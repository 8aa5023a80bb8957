import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { LearnerOrigins } from '../../../src/raft/runtime/learner-origins.ts';

const listMembers = (...ids: string[]) => ids.map((id) => ({ id: nodeId(id), url: null, incarnation: null }));

it('a node that joined later knows that an initial voter was demoted', () => {
  const origins = new LearnerOrigins(createConfiguration({ voters: [] }));
  const voters = listMembers('1', '2');
  origins.apply(createConfiguration({ voters, oldVoters: listMembers('1', '2', '3'), learners: listMembers('3') }));
  origins.apply(createConfiguration({ voters, learners: listMembers('3', '4') }));
  expect([origins.find(nodeId('3')), origins.find(nodeId('4'))]).toEqual(['demoted', 'added']);
});
