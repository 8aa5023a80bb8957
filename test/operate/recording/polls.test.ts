import { expect, it } from 'vitest';
import type { ClusterEvent } from '../../../src/operate/health/overview.ts';
import { findUnobservedSpans, indexByTime, listAllEvents } from '../../../src/operate/recording/polls.ts';
import { HEALTHY } from '../../cli/tui/overviews.ts';

const pauseAt = (atMs: number): ClusterEvent => ({
  atMs,
  node: 'node1',
  type: 'slow',
  message: 'stalled',
  pausedMs: 800,
});

it('lists each pause once, even if two are equally long', () => {
  const overviews = [[pauseAt(20_000)], [pauseAt(80_000), pauseAt(20_000)]].map((events) => ({ ...HEALTHY, events }));

  expect(listAllEvents(overviews)).toEqual([pauseAt(80_000), pauseAt(20_000)]);
});

it.each([
  [1, true],
  [50, false],
])('after a new term and %i events, the nodes can report on a gap: %s', (count, isReported) => {
  const before = [0, 1, 2].map((second) => ({ ...HEALTHY, atMs: HEALTHY.atMs + 1_000 * second }));
  const atMs = HEALTHY.atMs + 60_000;
  const nodes = HEALTHY.nodes.map((node) => ({ ...node, term: 99, answeredAtMs: atMs }));
  const events = Array.from({ length: count }, (_, i) => pauseAt(atMs - i));

  expect(findUnobservedSpans([...before, { ...HEALTHY, atMs, nodes, events }])).toMatchObject([{ isReported }]);
});

it('finds the polls of a span, even if the clock was set back', () => {
  const listTimes = (times: readonly number[]) =>
    indexByTime(times.map((atMs) => ({ atMs })))({ fromMs: 3, toMs: 5 }).map(({ atMs }) => atMs);

  expect(listTimes([1, 2, 3, 4, 5, 6, 7])).toEqual([4, 5]);
  expect(listTimes([3, 4, 5, 6, 1, 2, 3, 4, 5, 6]).filter((atMs) => atMs > 3 && atMs <= 5)).toEqual([4, 5, 4, 5]);
});
