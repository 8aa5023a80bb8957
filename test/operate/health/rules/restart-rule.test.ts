import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { nodeId } from '../../../../src/raft/model/brands.ts';
import type { PeerStats, Restarts } from '../../../../src/raft/stats.ts';
import { findProblems, threeNodes } from '../reports.ts';

const NOW_MS = 1_800_000_000_000;
const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** The cluster when node 1 has seen these restarts of node 3, which is up or down at this moment. */
function observed(
  restarts: Restarts,
  { isUp = true, lastError = '', stopCause = '', stopsAgoMs = [] as number[] } = {},
) {
  const peer: PeerStats = {
    id: nodeId('3'),
    lastContactMs: 5,
    roundTrip: { count: 0, p50Ms: null, p99Ms: null, maxMs: null },
    lagMs: 0,
    snapshotBytes: null,
    restarts,
  };
  const answers = threeNodes({
    1: { stats: { peers: [peer], atMs: NOW_MS } },
    3: isUp ? { stats: { uptimeMs: restarts.lastMs ?? 0 } } : null,
  }).map((answer) =>
    stopCause && answer.response.type === 'stopped'
      ? { ...answer, response: { ...answer.response, stopCause } }
      : answer,
  );
  const lastErrors = new Map(lastError === '' ? [] : [['3', lastError]]);
  const requestedStops = new Map([['3', stopsAgoMs.map((agoMs) => NOW_MS - agoMs)]]);
  return buildObservation(answers, { knownNodes: KNOWN, lastErrors, requestedStops }, 0);
}

function problems(...args: Parameters<typeof observed>) {
  return findProblems(observed(...args), { isLocal: true });
}

describe('a node that restarts again and again', () => {
  const loop = { count: 5, withinMs: 18_000, lastMs: 2_000 };

  it('is not counted as a voter, also while it is up', () => {
    const toleratedWith = (restarts: Restarts) =>
      buildOverview(observed(restarts), { isLocal: true }).toleratedFailures;
    expect(toleratedWith(loop)).toBe(0);
    expect(toleratedWith({ ...loop, count: 1 })).toBe(1);
  });

  it('is named with the count and its last error, whether it is up or down at this moment', () => {
    const lastError = 'The disk is full';

    expect(problems(loop, { lastError })).toEqual([
      {
        code: 'node-restarts',
        nodes: ['node3'],
        message: 'node3 has restarted 5 times in the last 18 s. Its last error: The disk is full.',
        suggestions: ['raft cluster logs node3'],
      },
    ]);
    expect(problems(loop, { isUp: false })).toMatchObject([
      {
        code: 'node-restarts',
        message: 'node3 is down. It has restarted 5 times in the last 18 s.',
        suggestions: ['raft cluster logs node3', 'raft cluster start node3'],
      },
    ]);
  });

  it('is not blamed for the restarts that commands caused', () => {
    const stopsAgoMs = [17_000, 9_000, 3_000];
    expect(problems(loop, { stopsAgoMs })).toEqual([]);
    expect(buildOverview(observed(loop, { stopsAgoMs }), { isLocal: true }).toleratedFailures).toBe(1);
  });

  it('is still blamed for its crashes, whatever commands did before, between or after them', () => {
    expect(problems(loop, { stopsAgoMs: [60_000, 19_000, 17_000, 9_000, 1_000] })).toMatchObject([
      { message: 'node3 has restarted 3 times in the last 18 s.' },
    ]);
  });

  it('is simply down if a command has killed it', () => {
    expect(problems(loop, { isUp: false, stopCause: 'was killed with raft top' })).toMatchObject([
      { code: 'node-down', message: expect.stringContaining('raft top'), suggestions: ['raft cluster start node3'] },
    ]);
  });

  it('is not a problem after two restarts, or once it has run for much longer than before', () => {
    expect(problems({ ...loop, lastMs: 8_000 })).toEqual([]);
    expect(problems({ ...loop, count: 2 })).toEqual([]);
    expect(problems({ ...loop, lastMs: 61_000 })).toEqual([]);
    expect(problems({ ...loop, lastMs: 61_000 }, { isUp: false })).toMatchObject([{ code: 'node-down' }]);
  });
});
