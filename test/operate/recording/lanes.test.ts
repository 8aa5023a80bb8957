import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterEvent, ClusterOverview } from '../../../src/operate/health/overview.ts';
import { buildPageData } from '../../../src/operate/recording/page/page-data.ts';
import { threeNodes } from '../health/reports.ts';

const START_MS = 1_800_000_000_000;

/** Builds a poll of three nodes, in which node1 leads. `events` are newest first. */
function buildPoll(offsetMs: number, events: readonly ClusterEvent[] = []): ClusterOverview {
  const observation = buildObservation(threeNodes(), { knownNodes: [] }, START_MS + offsetMs);
  return { ...buildOverview(observation, { isLocal: true }), events };
}

/** Builds a poll after `leader` was elected at `electedMs`. */
function buildPollAfterElection(
  offsetMs: number,
  leader: string,
  electedMs: number,
  events: readonly ClusterEvent[],
  details: Partial<ClusterEvent> = {},
) {
  const election = {
    atMs: START_MS + electedMs,
    node: `node${leader}`,
    type: 'role',
    message: 'won',
    term: 9,
    ...details,
  } as const;
  const poll = buildPoll(
    offsetMs,
    [...events, election].toSorted((a, b) => b.atMs - a.atMs),
  );
  const nodes = poll.nodes.map(
    (node) =>
      ({ ...node, answeredAtMs: poll.atMs, term: 9, role: node.id === leader ? 'leader' : 'follower' }) as const,
  );
  return { ...poll, nodes, leader, leaderForMs: offsetMs - electedMs };
}

function buildPage(overviews: readonly ClusterOverview[]) {
  const { headline, lanes, moments } = buildPageData(
    { version: '0.3.0', intervalMs: 8_000, utcOffsetMinutes: 0 },
    overviews,
  );
  return {
    headline,
    lanes: lanes.map(({ periods }) => periods.map(([fromMs, toMs, phase]) => `${phase} ${fromMs}-${toMs}`)),
    story: moments.slice(1, -1).map(({ text }) => text),
  };
}

it('does not place the events of nodes in the lanes if any poll found that their clocks differ', () => {
  const pause = { atMs: START_MS + 5_000, node: 'node2', type: 'slow', message: 'stalled', pausedMs: 2_000 } as const;
  const skew = { code: 'clock-differs', nodes: ['node2'], message: 'The clock is behind.', suggestions: [] } as const;
  const findLane = (problems: ClusterOverview['problems']) =>
    buildPage([buildPoll(0), { ...buildPoll(8_000), problems }, buildPoll(16_000, [pause])]).lanes[1];

  expect(findLane([])).toEqual(['follower 0-3000', 'paused 3000-5000', 'follower 5000-16000']);
  expect(findLane([skew])).toEqual(['follower 0-16000']);
});

describe('a change of leader that takes 45 ms', () => {
  const gap = { lengthMs: 45, toMs: START_MS + 3_005 };
  const buildPageAfter = (details: Partial<ClusterEvent>, ...events: ClusterEvent[]) =>
    buildPage([buildPoll(0), buildPollAfterElection(8_000, '2', 3_000, events, { gap, ...details })]);

  it('is an outage if the leader crashed and restarted between two polls', () => {
    const start = {
      atMs: START_MS + 4_000,
      node: 'node1',
      type: 'started',
      message: 'started',
      awayMs: 1_040,
    } as const;
    const { headline, story } = buildPageAfter({ isUnplanned: true }, start);

    expect(headline).toContain('Writes were unavailable for 45 ms.');
    expect(story).toEqual([
      'node1 (the leader) restarted after at most 1.0 s of downtime. Writes were unavailable for 45 ms, until node2 took over.',
    ]);
  });

  it('has the length that the new leader measured, even if the polls suggest a longer one', () => {
    const start = {
      atMs: START_MS + 4_000,
      node: 'node1',
      type: 'started',
      message: 'started',
      awayMs: 1_200,
    } as const;

    expect(buildPageAfter({ isUnplanned: true }, start).headline).toContain('Writes were unavailable for 45 ms.');
  });

  it('is an outage even if the failure itself left no trace', () => {
    expect(buildPageAfter({ isUnplanned: true }).story).toEqual([
      'node1 lost its leadership. Writes were unavailable for 45 ms, until node2 took over.',
    ]);
  });

  it.each([{ isHandOver: true } as const, {}])('is not an outage with %j', (details) => {
    expect(buildPageAfter(details).story).toEqual(['node2 took over from node1. Writes were still possible.']);
  });
});

describe('a restart between two polls', () => {
  const START = { atMs: START_MS + 4_000, node: 'node1', type: 'started', message: 'started' } as const;

  /** Builds a poll after node1 restarted, and `leader` was elected at `electedMs`. */
  function buildLaterPoll(offsetMs: number, leader: string, electedMs: number, start: Partial<ClusterEvent>) {
    return buildPollAfterElection(offsetMs, leader, electedMs, [{ ...START, ...start }]);
  }

  it('begins when the peers last heard from the leader, even if they forget that later', () => {
    const { lanes, story } = buildPage([
      buildPoll(0),
      buildLaterPoll(8_000, '2', 3_000, { awayMs: 1_300, leaderlessMs: 200 }),
      buildLaterPoll(16_000, '2', 3_000, { leaderlessMs: 200 }),
    ]);

    expect(lanes[0]).toEqual(['leader 0-2700', 'restarted 2700-4000', 'no-contact 4000-4200', 'follower 4200-16000']);
    expect(story).toEqual([
      'node1 (the leader) restarted after at most 1.3 s of downtime. Writes were unavailable for 300 ms, until node2 took over.',
    ]);
  });

  it('has an unknown downtime if no peer measured it', () => {
    const { headline, lanes, story } = buildPage([
      buildPoll(0),
      buildLaterPoll(8_000, '1', 4_700, { leaderlessMs: 700 }),
    ]);

    expect(headline).toContain('Writes were unavailable for at least 700 ms.');
    expect(lanes[0]).toEqual(['leader 0-4000', 'restarted 4000-4000', 'no-contact 4000-4700', 'leader 4700-8000']);
    expect(story).toEqual([
      'node1 (the leader) restarted after an unknown downtime. Writes were unavailable for at least 700 ms, until node1 was re-elected.',
    ]);
  });

  it("of a follower does not put the cluster's availability in doubt", () => {
    const { headline, story } = buildPage([buildPoll(0), buildPoll(8_000, [{ ...START, node: 'node3' }])]);

    expect(headline).toMatch(/^Writes were always possible\./);
    expect(story).toEqual(['node3 restarted after an unknown downtime.']);
  });

  it('of the leader does, even if it was re-elected at once', () => {
    const { headline, story } = buildPage([buildPoll(0), buildLaterPoll(8_000, '1', 4_050, { leaderlessMs: 50 })]);

    expect(headline).toMatch(/^As far as is known, writes were always possible\./);
    expect(story).toEqual(['node1 (the leader) restarted after an unknown downtime. node1 was re-elected.']);
  });

  it('does not begin before a poll that saw the node running', () => {
    const events = [{ ...START, node: 'node2', awayMs: 3_000 }];

    expect(buildPage([buildPoll(0), buildPoll(2_000), buildPoll(8_000, events)]).lanes[1]).toContain(
      'restarted 2000-4000',
    );
  });

  it.for([
    ['behind', [buildPoll(0, [START]), buildPoll(8_000, [START])]],
    ['ahead', [buildPoll(0), buildPoll(8_000), buildPoll(16_000, [START])]],
  ] as const)("is not inferred if the recorder's clock is %s", ([, polls]) => {
    expect(buildPage(polls).story).toEqual([]);
  });
});

it("keeps a new leader's term if its clock is ahead of the recorder's", () => {
  const lostContact = { atMs: START_MS + 10_600, node: 'node2', type: 'role', message: '', leaderlessMs: 300 } as const;
  const buildLaterPoll = (atMs: number) => ({
    ...buildPollAfterElection(atMs, '2', 10_900, [lostContact]),
    leaderForMs: atMs - 10_500,
  });
  const { lanes } = buildPage([buildPoll(8_000), buildPoll(10_000), ...[12_000, 14_000, 16_000].map(buildLaterPoll)]);

  expect(lanes[1]?.at(-1)).toBe('leader 2500-8000');
});

describe('a time without polls', () => {
  const listSeconds = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => (from + i) * 1_000);

  it('is not an outage if the nodes have forgotten the election of the first leader', () => {
    const events = ['node2', 'node1'].map(
      (node) => ({ atMs: START_MS + 50_000, node, type: 'role', message: 'stepped down', leaderlessMs: 300 }) as const,
    );
    const { headline } = buildPage([
      ...listSeconds(0, 5).map((atMs) => buildPoll(atMs)),
      ...listSeconds(60, 65).map((atMs) => buildPollAfterElection(atMs, '2', 50_300, events)),
    ]);

    expect(headline).toMatch(/^Writes were unavailable for 300 ms\./);
  });

  it('does not hide the outage around it', () => {
    const buildOutagePoll = (atMs: number): ClusterOverview => {
      const poll = buildPoll(atMs);
      const stopped = {
        state: 'stopped',
        role: null,
        term: null,
        lastContactMs: null,
        answeredAtMs: START_MS + 5_000,
      } as const;
      const nodes = poll.nodes.map((node) => ({ ...node, ...stopped }));
      return { ...poll, leader: null, leaderForMs: null, writes: 'refused', nodes };
    };
    const { headline, story } = buildPage([
      ...listSeconds(0, 5).map((atMs) => buildPoll(atMs)),
      ...[...listSeconds(6, 30), ...listSeconds(35, 60)].map(buildOutagePoll),
      ...listSeconds(61, 65).map((atMs) => buildPollAfterElection(atMs, '2', 60_500, [])),
    ]);

    expect(headline).toMatch(/^Writes were unavailable for at least 50 s in total\./);
    expect(story).toContain(
      'node1 lost its leadership. Writes were unavailable for at least 50 s, until node2 took over.',
    );
  });
});
