import { describe, expect, it } from 'vitest';
import { buildObservation, estimateClockOffset } from '../../../../src/operate/health/observation.ts';
import { findProblems, statsWith, threeNodes } from '../reports.ts';

interface Read {
  /** How far the clock of the node is ahead; null if it is down. */
  readonly aheadMs: number | null;
  readonly roundTripMs?: number;
}

/** The problems of three nodes whose clocks are read like this. */
function problems(...read: readonly Read[]) {
  const answers = threeNodes().map(({ url, response }, at) => {
    const { aheadMs = 0, roundTripMs = 10 } = read[at] ?? {};
    if (aheadMs === null) return { url, response: { type: 'stopped', reason: '' } as const };
    // The node reads its clock when the request arrives, which is not always in the middle of the round trip.
    return { url, response, clock: estimateClockOffset(5_000 + aheadMs, 5_000, 5_000 + roundTripMs) };
  });
  const known = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
  return findProblems(buildObservation(answers, { knownNodes: known }, 0), { isLocal: false }).filter(
    ({ code }) => code === 'clock-differs',
  );
}

describe('a clock that differs from those of a majority', () => {
  it('is named with the difference and the command that shows more', () => {
    expect(problems({ aheadMs: 0 }, { aheadMs: 300_000 }, { aheadMs: 40 })).toEqual([
      {
        code: 'clock-differs',
        nodes: ['node2'],
        message: expect.stringMatching(/^The clock of node2 is 5 minutes ahead of those of the other nodes\. /),
        suggestions: ['timedatectl   # on node2: is the clock synchronized?'],
      },
    ]);
    expect(problems({ aheadMs: -3_000 }, { aheadMs: 0 }, { aheadMs: 0 })[0]?.message).toMatch(
      /^The clock of node1 is 3 s behind those /,
    );
  });

  it('is not a problem up to a second, or if a slow answer explains the difference', () => {
    expect(problems({ aheadMs: 0 }, { aheadMs: 900 }, { aheadMs: 0 })).toEqual([]);
    expect(problems({ aheadMs: 0 }, { aheadMs: 0, roundTripMs: 2_400 }, { aheadMs: 0 })).toEqual([]);
  });
});

describe('clocks without a majority', () => {
  it('differ, and none of them is called wrong', () => {
    const [problem] = problems({ aheadMs: 0 }, { aheadMs: 7_200_000 }, { aheadMs: null });

    expect(problem?.nodes).toEqual(['node1', 'node2']);
    expect(problem?.message).toMatch(/^The clocks of node1 and node2 differ by 2 hours\. /);
    expect(problems({ aheadMs: 0 }, { aheadMs: 9_000 }, { aheadMs: -9_000 })[0]?.message).toMatch(
      /^The clocks of node1, node2 and node3 differ by up to 18 s\. /,
    );
  });
});

it('a clock that is years ahead is named, not the certificate that it takes for expired', () => {
  const problemsAt = (atMs: number) => {
    const reason = 'The certificate of node1 expired on 2036-12-21, and GET /raft/stats needs the role read.';
    const denial = { cause: 'client-expired', limitMs: Date.UTC(2036, 11, 21) } as const;
    const answers = threeNodes().map((each, i) =>
      i === 1 ? { url: each.url, response: { type: 'forbidden', reason, denial } as const } : each,
    );
    const known = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
    return findProblems(buildObservation(answers, { knownNodes: known }, atMs), { isLocal: false });
  };

  expect(problemsAt(Date.UTC(2026, 11, 24))).toMatchObject([
    {
      code: 'clock-differs',
      nodes: ['node2'],
      message: 'The clock of node2 is far ahead: it refuses a certificate that is valid until 2036-12-21.',
    },
  ]);
  expect(problemsAt(Date.UTC(2037, 0, 1))).toMatchObject([{ code: 'certificate-refused' }]);
});

it('a clock that is years behind is named, not the certificate that it takes for one of the future', () => {
  const issuedMs = 1_798_113_660_000;
  const problemsAt = (atMs: number) => {
    const reason =
      'The certificate of 3 is not valid before 2026-12-24 12:01 UTC, and GET /raft/stats needs the role read';
    const denial = { cause: 'client-not-yet-valid', limitMs: issuedMs } as const;
    const answers = threeNodes().with(1, { url: 'http://node-2', response: { type: 'forbidden', reason, denial } });
    return findProblems(buildObservation(answers, { knownNodes: [] }, atMs), { isLocal: false }).map(
      ({ message }) => message,
    );
  };
  expect(problemsAt(issuedMs + 60_000)).toEqual([
    'The clock of node-2 is far behind: it refuses a certificate that is valid from 2026-12-24.',
  ]);
  // The clock of the authority may have been ahead.
  expect(problemsAt(issuedMs - 60_000).join()).toContain('is not valid before');
});

describe('a now that is ahead', () => {
  const { atMs } = statsWith();
  const ahead = (level: number) => ({ status: { machine: 'seats', level }, stats: { machineNowMs: atMs + 3_600_000 } });
  const suggest = (changes: Parameters<typeof threeNodes>[0]) =>
    findProblems(buildObservation(threeNodes(changes), { knownNodes: [] }, 0), { isLocal: false })
      .find(({ code }) => code === 'now-ahead')
      ?.suggestions.map((text) => text.split('   #')[0]);

  it('is reported with the way out', () => {
    expect(suggest({ 1: ahead(3) })).toEqual(['raft command seats:reset-now']);
    expect(suggest({ 1: ahead(2) })).toEqual(['raft upgrade finish', 'raft command seats:reset-now']);
  });

  it('is not reported while a clock is as far ahead, or if only a lagging node has it', () => {
    expect(suggest({ 1: ahead(3), 2: { stats: { atMs: atMs + 3_600_000 } } })).toBeUndefined();
    expect(
      suggest({ 1: ahead(3), 2: { status: { lastApplied: 1e9 }, stats: { machineNowMs: atMs } } }),
    ).toBeUndefined();
  });
});
