import { describe, expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import type { RecentWrites } from '../../../../src/raft/stats.ts';
import { findProblems, latency, statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** The problems when each write of nodes 1 and 2 takes `tookMs`. */
function problems(tookMs: number, writes: RecentWrites | undefined) {
  const { latencies } = statsWith();
  const size = writes === undefined ? {} : { writes };
  const stats = { ...size, latencies: { ...latencies, disk: latency(tookMs) } };
  const answers = threeNodes({ 1: { stats }, 2: { stats } });
  return findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });
}

describe('slow writes', () => {
  it('are explained by their size if the disk writes many bytes in that time', () => {
    expect(problems(60, { count: 10, entries: 30, bytes: 15_000_000 })).toEqual([
      {
        code: 'large-writes',
        nodes: ['node1', 'node2'],
        message:
          'Large commands slow down writes: they average 500 kB, and node1 and node2 write 1.5 MB at a time, which takes 60 ms.',
        suggestions: ['raft log stats node1   # lists the largest commands'],
      },
    ]);
  });

  it('are the fault of the disk if they or the commands are small, or if their size is not known', () => {
    const codes = ['slow-disk', 'slow-disk'];

    expect(problems(60, { count: 10, entries: 30, bytes: 2_000_000 }).map(({ code }) => code)).toEqual(codes);
    expect(problems(60, { count: 10, entries: 3_000, bytes: 9_000_000 }).map(({ code }) => code)).toEqual(codes);
    expect(problems(60, { count: 0, entries: 0, bytes: 0 }).map(({ code }) => code)).toEqual(codes);
    expect(problems(60, undefined).map(({ code }) => code)).toEqual(codes);
  });
});

it('large writes that are fast are not a problem', () => {
  expect(problems(12, { count: 10, entries: 30, bytes: 15_000_000 })).toEqual([]);
});
