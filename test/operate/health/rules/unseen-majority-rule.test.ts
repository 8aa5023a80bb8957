import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation, type ProbeFailure } from '../../../../src/operate/health/observation.ts';
import { member } from '../../../cli/statuses.ts';
import { threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** Node 3 has no leader, and this machine gets this from the others. */
function overviewOf(first: ProbeFailure['type'], second = first) {
  const alone = { status: { role: 'candidate', leaderId: null } } as const;
  const silent = (id: number, type: ProbeFailure['type']) => ({
    url: `http://node-${id}`,
    response: { type, reason: `there is no connection to node-${id}` },
  });
  const answers = threeNodes({ 1: null, 2: null, 3: alone }).with(0, silent(1, first));
  return buildOverview(buildObservation(answers.with(1, silent(2, second)), { knownNodes: KNOWN }, 0), {
    isLocal: false,
  });
}

describe('a majority that nobody who answers can see', () => {
  it('may have a leader of its own, so whether writes are possible is not known', () => {
    expect(overviewOf('unreachable')).toMatchObject({
      writes: 'unknown',
      canWrite: false,
      problems: [
        {
          code: 'no-quorum',
          nodes: ['node1', 'node2'],
          message:
            'node1 and node2 do not answer: there is no connection to node-1 and node-2. If they are running and can reach each other, they accept writes without node3.',
          suggestions: [
            'raft status --server http://node-1   # on node1: is it running?',
            'Check the host and network of node1 and node2.',
            expect.stringMatching(/^If .* cannot be brought back.*: raft recover plan /),
          ],
        },
      ],
    });
  });

  it('may have a leader although a node beside this one is down', () => {
    const nodes = ['1', '2', '3', '4', '5'];
    const alone = { role: 'candidate', leaderId: null, members: nodes.map((id) => member(id)) } as const;
    const [, , third] = threeNodes({ 3: { status: alone } });
    const away = ['1', '2', '4', '5'].map((id) => {
      const type = id === '4' ? ('refused' as const) : ('unreachable' as const);
      return { url: `http://node-${id}`, response: { type, reason: type } };
    });
    const answers = [...away, ...(third === undefined ? [] : [third])];
    const { problems } = buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), {
      isLocal: false,
    });
    const messages = problems.map(({ message }) => message).join(' ');
    expect(messages).toContain('they accept writes without');
    expect(messages).not.toContain('There is no leader yet');
  });

  it('is none if one of its nodes certainly does not run', () => {
    expect(overviewOf('unreachable', 'refused')).toMatchObject({
      writes: 'refused',
      problems: [{ message: expect.stringMatching(/^No quorum: .* A quorum needs 2 of 3 voters\.$/) }],
    });
  });
});
