import { expect, it } from 'vitest';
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

function buildPage(overviews: readonly ClusterOverview[]) {
  const { lanes, moments } = buildPageData({ version: '0.3.0', intervalMs: 8_000, utcOffsetMinutes: 0 }, overviews);
  return {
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
