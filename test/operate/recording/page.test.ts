import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { findPeriodsAt } from '../../../src/operate/recording/page/browser/time-lookup.ts';
import { buildPageData, type PageData } from '../../../src/operate/recording/page/page-data.ts';
import { threeNodes } from '../health/reports.ts';

it('marks when nobody could write, so that it differs from a time when nobody wrote', () => {
  const startMs = 1_800_000_000_400;
  const overviews = Array.from({ length: 12 }, (_, second) => {
    const isLost = second >= 4 && second < 8;
    const answers = threeNodes(isLost ? { 2: null, 3: null } : {});
    return buildOverview(buildObservation(answers, { knownNodes: [] }, startMs + 1_000 * second), {
      isLocal: true,
    });
  });

  const data = buildPageData({ version: '0.2.0', intervalMs: 1_000, utcOffsetMinutes: 0 }, overviews);

  expect([data.refused, data.unknown]).toEqual([[[4_000, 8_000]], []]);
  expect(data.writes.every(([, perSecond]) => perSecond === 0)).toBe(true);
  expect(data.fromMs).toBe(1_800_000_000_000);
});

it('shows a node only at the times that its lane covers', () => {
  const lanes: PageData['lanes'] = [
    { name: 'removed', periods: [[0, 40, 'follower', 1]] },
    { name: 'added', periods: [[60, 100, 'leader', 2]] },
  ];
  const findPhases = (atMs: number) => findPeriodsAt({ lanes, spanMs: 100 } as PageData, atMs).map((each) => each?.[2]);

  expect([0, 50, 100].map(findPhases)).toEqual([
    ['follower', undefined],
    [undefined, undefined],
    [undefined, 'leader'],
  ]);
});
