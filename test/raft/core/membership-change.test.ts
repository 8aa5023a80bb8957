// A membership change must end: it neither gives up on a learner that advances, nor waits for ever for one that does not.

import { describe, expect, it } from 'vitest';
import { listKnownMembers } from '../../../src/raft/core/extensions/configuration-log.ts';
import { previewMembershipChange } from '../../../src/raft/core/extensions/membership-change.ts';
import type { ChangeRequest } from '../../../src/raft/core/inputs.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import { SingleNode } from './single-node.ts';

const VOTERS = ['2', '3'];

function createRequest(voters: string, fields: Partial<ChangeRequest> = {}, learners = ''): ChangeRequest {
  const toMembers = (ids: string) => [...ids].map((id) => ({ id: nodeId(id), url: null, incarnation: null }));
  const members = { voters: toMembers(voters), learners: toMembers(learners) };
  return { changeId: 1, ...members, expectIndex: null, isForced: false, ...fields };
}

/** Requests a change. Returns its outcome so far. */
function change(node: SingleNode, request: ChangeRequest) {
  node.outcomes.length = 0;
  node.run({ type: 'changeConfiguration', request });
  return () => node.outcomes.find((outcome) => 'changeId' in outcome);
}

describe('a new voter that gets one entry in each election timeout', () => {
  function addSlowVoter(backlog: number) {
    const node = new SingleNode({ appendsInFlightMax: 1 }, { appendEntriesMax: 1 }).lead();
    for (let i = 0; i < backlog; i++) {
      node.propose();
      for (const peer of VOTERS) node.answer(peer);
    }
    const getOutcome = change(node, createRequest('1234'));
    node.pass(100, VOTERS);
    node.answer('4', { success: false, conflict: { index: logIndex(1) } });
    const finish = (meanwhile: () => void) => {
      for (let i = 0; i < 200 && getOutcome() === undefined; i++) {
        meanwhile();
        node.pass(node.core.options.electionTimeoutMsMin + 50, VOTERS);
        node.answer('4');
      }
      return getOutcome();
    };
    return { node, finish };
  }

  it('is added, however long that takes', () => {
    expect(addSlowVoter(45).finish(() => {})).toMatchObject({ type: 'changed' });
  });

  it('is given up if the log grows as fast, and the change is rolled back', () => {
    const { node, finish } = addSlowVoter(1);
    expect(finish(() => node.propose())).toMatchObject({ reason: 'catch-up-failed', behind: ['4'] });
    expect(node.core.configuration).toMatchObject({ voters: { length: 3 }, oldVoters: null, learners: [] });
  });
});

it('an unproven learner has two minutes from the end of its replay, however long that takes', () => {
  const node = new SingleNode().lead();
  for (let i = 0; i < 5; i++) node.propose();
  const getOutcome = change(node, createRequest('1234'));
  const report = (unapplied: number, seconds: number) => {
    for (let ms = 0; ms < seconds * 1_000; ms += 100) {
      node.pass(100, VOTERS);
      node.answer('4', { unapplied, unproven: 'awaited' });
    }
  };
  for (const unapplied of [4, 2, 0]) report(unapplied, 110);
  expect(getOutcome()).toBeUndefined();
  report(0, 15);
  expect(getOutcome()).toMatchObject({ reason: 'proof-failed', unproven: ['4'] });
});

it('a learner that has the whole log but no longer answers is not promoted', () => {
  const node = new SingleNode().lead();
  change(node, createRequest('123', {}, '4'));
  node.pass(200, [...VOTERS, '4']);
  node.pass(1_000, VOTERS);
  const getOutcome = change(node, createRequest('1234'));
  node.pass(1_000, VOTERS);
  expect(getOutcome()).toBeUndefined();
  node.pass(10_000, VOTERS);
  expect(getOutcome()).toMatchObject({ type: 'changeRejected', reason: 'catch-up-failed', behind: ['4'] });
});

it('the other learners stay while a new voter catches up', () => {
  const node = new SingleNode().lead();
  change(node, createRequest('123', {}, '5'));
  node.pass(200, VOTERS);
  change(node, createRequest('1234', {}, '5'));
  expect(node.core.configuration.learners.map(({ id }) => id)).toEqual(['4', '5']);
});

it('a new address of a member is a change too', () => {
  const node = new SingleNode().lead();
  const voters = createRequest('123').voters.map((voter) => ({ ...voter, url: `http://node-${voter.id}` }));
  change(node, createRequest('123', { voters }));
  expect(node.core.configuration.voters).toEqual(voters);
});

it('a node stays connected to a member until its removal is committed', () => {
  const node = new SingleNode().lead();
  const listIds = () => listKnownMembers(node.core).map(({ id }) => id);
  change(node, createRequest('123', {}, '4'));
  node.pass(200, VOTERS);
  change(node, createRequest('123'));
  expect(listIds()).toEqual(['1', '2', '3', '4']);
  node.pass(200, VOTERS);
  expect(listIds()).toEqual(['1', '2', '3']);
});

describe('a dry run foretells the outcome of a change', () => {
  const replaced = createRequest('123').voters.map((voter) => ({
    ...voter,
    incarnation: voter.id === '3' ? 'new' : null,
  }));

  it.each<[string, ChangeRequest, object]>([
    ['needs a node that is down', createRequest('13'), { reason: 'quorum-at-risk', silent: ['3'], quorum: 2 }],
    [
      'needs a node that may stop',
      createRequest('12', { reserved: ['2'] }),
      { reason: 'stop-reserved', reserved: ['2'] },
    ],
    [
      'expects another configuration',
      createRequest('12', { expectIndex: logIndex(7) }),
      { reason: 'expectation-failed' },
    ],
    ['gives a voter other data', createRequest('123', { voters: replaced }), { reason: 'expectation-failed' }],
  ])('that %s', (_, request, refusal) => {
    const node = new SingleNode().lead();
    node.pass(1_000, ['2']);
    expect(previewMembershipChange(node.core, request, 0)).toMatchObject({ refusal, isFinal: true });
    expect(change(node, request)()).toMatchObject({ type: 'changeRejected', ...refusal });
  });

  it.each([
    ['removes the node that is down', createRequest('12')],
    ['needs a new node for its majority', createRequest('1234')],
    ['has a majority without the node that may stop', createRequest('124', { reserved: ['2'] })],
    ['counts a node that is down and may stop only once', createRequest('1234', { reserved: ['3'] })],
    ['only adds a learner', createRequest('123', { reserved: ['2'] }, '4')],
  ])('that %s', (_, request) => {
    const node = new SingleNode().lead();
    node.pass(1_000, ['2']);
    expect(previewMembershipChange(node.core, request, 0)).toBeNull();
    const getOutcome = change(node, request);
    node.pass(500, ['2', '4']);
    expect(getOutcome()).toMatchObject({ type: 'changed' });
  });

  it('only after the new majority has answered a new request', () => {
    const node = new SingleNode().lead();
    const firstRequestId = node.core.nextRequestId;
    const preview = () => previewMembershipChange(node.core, createRequest('12'), firstRequestId);
    expect(preview()).toMatchObject({ refusal: { silent: ['2'] }, isFinal: false });
    node.run({ type: 'sendHeartbeats' });
    node.answer('2');
    expect(preview()).toBeNull();
  });
});
