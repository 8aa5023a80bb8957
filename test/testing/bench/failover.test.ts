import { expect, it } from 'vitest';
import { GapMeter } from '../../../src/testing/bench/gap-meter.ts';
import { LeaderTracker } from '../../../src/testing/bench/leader-tracker.ts';
import { statusOf } from '../../cli/statuses.ts';

const [FIRST, SECOND] = ['http://127.0.0.1:1', 'http://127.0.0.1:2'] as const;
const START = { url: FIRST, status: statusOf('1'), givenUrls: undefined, isDetour: false };

it.each([
  [{ term: 3 }, SECOND],
  [{ term: 1 }, FIRST],
  [{ term: 3, clusterId: 'other' }, FIRST],
])('moves the load only to a newer leader of the same cluster: %j', (change, url) => {
  const tracker = new LeaderTracker(START);
  tracker.observe(SECOND, statusOf('2', change));
  expect(tracker.url).toBe(url);
});

it('resumes through a follower only if --server names it', () => {
  const follower = statusOf('1', { term: 3, role: 'follower', leaderId: '2', leaderUrl: 'http://node-2' });
  const [local, tunnel] = [START, { ...START, givenUrls: [FIRST], isDetour: true }].map((options) => {
    const tracker = new LeaderTracker(options);
    tracker.isLost = true;
    tracker.observe(FIRST, follower);
    return tracker;
  });
  expect(local).toMatchObject({ isLost: true, remoteLeaderUrl: 'http://node-2' });
  expect(tunnel).toMatchObject({ isLost: false, url: FIRST });
});

it('counts a gap from the first failed request, and not while idle', () => {
  const gaps = new GapMeter();
  gaps.recordRequest(0);
  gaps.recordSuccess(5);
  gaps.recordRequest(1000);
  gaps.recordFailure(true);
  expect(gaps.summarize(1200)).toEqual({ longestGapMs: 200, finalGapMs: 200 });
  gaps.recordRequest(1290);
  gaps.recordSuccess(1300);
  expect(gaps.summarize(9000)).toEqual({ longestGapMs: 300, finalGapMs: null });
});
