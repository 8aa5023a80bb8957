import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation, type ProbeFailure } from '../../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { planPeerProbes } from '../../../../src/operate/health/peer-probes.ts';
import { nodeId } from '../../../../src/raft/model/brands.ts';
import { threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const SILENT: ProbeFailure = {
  type: 'silent',
  reason: 'it accepts connections at node-1, but does not answer',
};

/** Node 1 leads, and this machine gets this from it. */
function answersWith(probeFailure: ProbeFailure, changes: Parameters<typeof threeNodes>[0] = {}) {
  return threeNodes(changes).with(0, { url: 'http://node-1', response: probeFailure });
}

function overviewOf(...args: Parameters<typeof answersWith>): ClusterOverview {
  return buildOverview(buildObservation(answersWith(...args), { knownNodes: KNOWN }, 0), { isLocal: true });
}

describe('a leader that does not answer', () => {
  it('still leads while the others hear from it; whether writes get through is not known', () => {
    expect(overviewOf(SILENT)).toMatchObject({
      leader: '1',
      writes: 'unknown',
      canWrite: false,
      canElect: true,
      problems: [
        {
          code: 'leader-silent',
          nodes: ['node1'],
          message:
            'node1, the leader, accepts connections, but does not answer. The others still follow it. It is unknown whether clients can write; existing connections to it may still work.',
          suggestions: [
            'raft leader transfer',
            expect.stringContaining('open file limit'),
            'If neither helps, restart node1: the others then elect another leader.',
          ],
        },
      ],
    });
  });

  it('leads with one follower, too: its own vote counts', () => {
    const { leader, problems } = overviewOf(SILENT, { 3: null });
    expect(leader).toBe('1');
    expect(problems.map(({ code, message }) => [code, message])).toEqual([
      ['leader-silent', expect.stringContaining('node1, the leader,')],
      ['node-down', 'node3 is down.'],
    ]);
    // One follower could not elect another leader.
    expect(problems[0]?.suggestions.join()).not.toContain('restart');
  });

  it('may be behind a firewall, or have a certificate that nobody accepts any more', () => {
    const cut = overviewOf({ type: 'unreachable', reason: 'there is no connection to node-1' });
    expect(cut).toMatchObject({ leader: '1', writes: 'unknown' });
    expect(cut.problems[0]?.message).toMatch(
      /^node1, the leader, does not answer: there is no connection to node-1\. The others still follow it/,
    );
    const expired = overviewOf({ type: 'forbidden', reason: 'its certificate has expired' });
    expect(expired).toMatchObject({ leader: '1', writes: 'unknown' });
    expect(expired.problems.map(({ message }) => message)).toEqual([
      'node1, the leader, is running, but this host cannot connect to it: its certificate has expired.',
    ]);
  });

  it('does not lead any more if its process has ended, or the others do not hear from it', () => {
    const electing = { leader: null, writes: 'refused' };
    for (const type of ['stopped', 'paused', 'refused'] as const)
      expect(overviewOf({ type, reason: '' }), type).toMatchObject(electing);
    const peer = { roundTrip: { count: 0, p50Ms: null, p99Ms: null, maxMs: null }, lagMs: null };
    const peers = [{ ...peer, id: nodeId('1'), lastContactMs: 2_400, snapshotBytes: null }];
    const unheard = overviewOf(SILENT, { 2: { stats: { peers } }, 3: { stats: { peers } } });
    expect(unheard).toMatchObject(electing);
    expect(unheard.problems[0]?.message).toContain('There is no leader yet.');
  });

  it('is the only node that the others are asked about', () => {
    const asked = planPeerProbes(buildObservation(answersWith(SILENT), { knownNodes: KNOWN }, 0));
    expect(asked.map(({ from, to }) => `${from} ${to}`)).toEqual(['2 1', '3 1']);
  });
});
