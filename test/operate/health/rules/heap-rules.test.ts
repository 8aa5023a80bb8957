import { expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { findProblems, threeNodes } from '../reports.ts';

function withHeap(liveMib: number, isAlmostFull: boolean) {
  const heap = { liveBytes: liveMib * 2 ** 20, bytesMax: 200 * 2 ** 20, isAlmostFull };
  return { stats: { process: { cpu: 0.1, cpuMs: 0, memoryBytes: 0, heap } } };
}

function listProblems(nodes: Parameters<typeof threeNodes>[0]) {
  const knownNodes = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
  return findProblems(buildObservation(threeNodes(nodes), { knownNodes }, 0), { isLocal: false });
}

it('reports all filling heaps as one problem, and suggests twice the heap', () => {
  expect(listProblems({ 2: withHeap(130, true), 3: withHeap(150, true) })).toMatchObject([
    {
      code: 'heap-filling',
      message: 'The heap is up to 75% full on node2 and node3. A node can crash above 80%.',
      suggestions: [expect.stringContaining('--max-old-space-size=400'), expect.stringContaining('delete data')],
    },
  ]);
});

it('ignores nodes that have room, or do not report their heap', () => {
  expect(listProblems({ 1: withHeap(100, false) })).toEqual([]);
});
