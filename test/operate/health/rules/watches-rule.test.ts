import { describe, expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import type { ServiceStats } from '../../../../src/raft/stats.ts';
import { findProblems, latency, statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const { latencies } = statsWith();
const LATE = { latencies: { ...latencies, loopDelay: latency(30, 110) } };

/** The problems when the leader has these stats, and uses `cpu` of a core. */
function problems(cpu: number, stats: Partial<ServiceStats>) {
  const process = { cpu, cpuMs: 1_000, memoryBytes: 80_000_000 };
  const answers = threeNodes({ 1: { stats: { process, ...stats } } });
  return findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });
}

describe('hundreds of watches', () => {
  it('are the reason why a node that works is late or busy', () => {
    expect(problems(0.43, { ...LATE, watches: 200 })).toEqual([
      {
        code: 'many-watches',
        nodes: ['node1'],
        message:
          'node1 serves 200 watches, and each slows down the writes to its keys: it uses 43% of a core, and its timers fire up to 110 ms late.',
        suggestions: ['raft leader transfer   # the watches stay on node1', expect.stringContaining('prefix')],
      },
    ]);
    expect(problems(0.95, { watches: 200 })).toMatchObject([{ code: 'many-watches' }]);
  });

  it('are not a problem by themselves', () => {
    expect(problems(0.3, { watches: 200 })).toEqual([]);
  });

  it('are not the reason if the process does little, or if their number is small or not known', () => {
    expect(problems(0.05, { ...LATE, watches: 200 })).toMatchObject([{ code: 'starved' }]);
    expect(problems(0.43, { ...LATE, watches: 20 })).toMatchObject([{ code: 'starved' }]);
    expect(problems(0.43, LATE)).toMatchObject([{ code: 'starved' }]);
  });
});
