import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { createChangeRejectionError } from '../../../src/raft/rejection-errors.ts';

it('a change of members that needs a voter which is silent counts voters in the words of one and of several', () => {
  const silent = [nodeId('7')];
  const sentence = (quorum: number): string =>
    createChangeRejectionError({ reason: 'quorum-at-risk', quorum, silent }).message;

  expect(sentence(1)).toContain('1 voter is needed');
  expect(sentence(2)).toContain('2 voters are needed');
});
