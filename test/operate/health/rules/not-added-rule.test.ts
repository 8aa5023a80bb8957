import { describe, expect, it } from 'vitest';
import type { NodeStatus } from '../../../../src/client/protocol/schema.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { statusOf } from '../../../cli/statuses.ts';
import { findProblems, statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const PLACE = { isLocal: false };

/** The answer of node 9, which has no configuration. */
function newNode(uptimeMs = 60_000) {
  const status = statusOf('9', { role: 'follower', leaderId: null, members: [], name: 'node9' });
  const report = { status, stats: statsWith({ uptimeMs }) };
  return { url: 'http://node-9', response: { type: 'report', report } } as const;
}

/** The problems of three nodes and the new one; `leader` changes the status of the leader. */
function problems(leader: Partial<NodeStatus> = {}, uptimeMs?: number) {
  const answers = [...threeNodes({ 1: { status: leader } }), newNode(uptimeMs)];
  return findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), PLACE);
}

describe('a node that runs but was never added', () => {
  it('is named with the command that adds it', () => {
    expect(problems()).toEqual([
      {
        code: 'not-added',
        nodes: ['node9'],
        message: 'node9 is running, but has not been added to the cluster.',
        suggestions: ['raft config add 9=http://node-9'],
      },
    ]);
  });

  it('is not a problem while it is being added, or just after its start', () => {
    expect(problems({ configuration: { index: 1, phase: 'catching-up', waitsFor: ['9'] } })).toEqual([]);
    expect(problems({}, 3_000)).toEqual([]);
  });

  it('is not called silent if it is the only one that answers', () => {
    const missing = { url: 'http://node-1', response: { type: 'stopped', reason: '' } } as const;
    const alone = (...others: readonly (typeof missing)[]) =>
      findProblems(buildObservation([newNode(), ...others], { knownNodes: KNOWN }, 0), PLACE);

    expect(alone()).toMatchObject([
      {
        code: 'not-added',
        suggestions: [expect.stringMatching(/ --server URL {3}# the address of a member$/)],
      },
    ]);
    expect(alone(missing)).toMatchObject([
      { code: 'no-quorum', nodes: ['node1'], message: 'No other node answers: node1 is down.' },
      { code: 'not-added' },
    ]);
  });
});

it('a node that has not finished joining is named with its reason, whether it runs or waits to start', () => {
  const { url, response } = newNode(0);
  const reason = 'it is waiting for a membership change to finish';
  for (const each of [
    { ...response, report: { ...response.report, waits: reason } },
    { type: 'starting', reason } as const,
  ]) {
    const observation = buildObservation([...threeNodes(), { url, response: each }], { knownNodes: KNOWN }, 0);
    expect(findProblems(observation, PLACE)).toMatchObject([
      { code: 'not-ready', message: expect.stringContaining(`is not ready: ${reason}.`) },
    ]);
  }
});
