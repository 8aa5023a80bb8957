import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

const lost = { stats: { disk: { ...statsWith().disk, isLogLost: true, restoreFailure: 'No space left.' } } };

/** The overview if the logs of these nodes were deleted. */
function overviewWithout(...ids: readonly string[]) {
  return overviewWith(Object.fromEntries(ids.map((id) => [id, lost])));
}

function overviewWith(changes: Parameters<typeof threeNodes>[0]) {
  return buildOverview(buildObservation(threeNodes(changes), { knownNodes: KNOWN }, 0), { isLocal: true });
}

describe('a node whose log was deleted', () => {
  it('counts as down for how many may fail, but writes are accepted', () => {
    expect(overviewWithout('2')).toMatchObject({
      canWrite: true,
      toleratedFailures: 0,
      problems: [
        {
          code: 'log-lost',
          nodes: ['node2'],
          message:
            'Data files of node2 were deleted or replaced. A node cannot store writes until its files are back, and may lose its data if it stops. On node2: No space left.',
          suggestions: ['raft cluster stop node2 && raft cluster start node2   # copies the log from the others'],
        },
      ],
    });
  });

  it('is one of a majority: a backup comes first', () => {
    expect(overviewWithout('1', '3')).toMatchObject({
      canWrite: false,
      toleratedFailures: 0,
      problems: [
        {
          code: 'log-lost',
          nodes: ['node1', 'node3'],
          message: expect.stringContaining('Data files of node1 and node3 were'),
          suggestions: [
            'Before you stop any of them: raft snapshot save backup.snapshot',
            'If the files do not come back, start a new cluster from the backup: raft snapshot restore --help',
          ],
        },
      ],
    });
  });

  it('is restarted once a node that is down has come back, if that makes a majority', () => {
    const [, problem] = overviewWith({ 2: lost, 3: null }).problems;

    expect(problem?.suggestions).toEqual([
      'Once node3 can vote: raft cluster stop node2 && raft cluster start node2   # copies the log from the others',
    ]);
  });
});
