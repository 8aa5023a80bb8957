import { expect, it } from 'vitest';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { member } from '../../../cli/statuses.ts';
import { findProblems, threeNodes } from '../reports.ts';

/** The first node leads, and the last has lost contact with it if `isRefused`. */
function listProblems([first = '', second = '', third = '']: readonly string[], isRefused = false) {
  const knownNodes = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
  const members = ['1', '2', '3'].map((id) => member(id, { isHeard: !isRefused || id !== '3' }));
  const answers = threeNodes({
    1: { status: { version: first, members } },
    2: { status: { version: second } },
    3: { status: { version: third, ...(isRefused && { role: 'pre-candidate', leaderId: null }) } },
  });
  return findProblems(buildObservation(answers, { knownNodes }, 0), { isLocal: false });
}

it.each([
  [['0.6.0', '0.6.0', '0.16.0'], 'The release on node1 and node2 is too old to run beside that on node3.'],
  [['0.16.0', '0.16.0', '0.14.0'], 'The release on node3 is too old to run beside that on node1 and node2.'],
])('with %j, the release is blamed instead of the network, and the leader keeps its quorum', (versions, message) => {
  expect(listProblems(versions, true)).toMatchObject([
    {
      code: 'release-too-old',
      message,
      suggestions: [
        'Upgrade all nodes to 0.15.0 first, which works with both. Begin by running it on node3.',
        'Or stop all nodes, copy their data directories as a way back, and start them all with the new release.',
      ],
    },
  ]);
});

it.each([
  ['0.6.0', '0.6.0', '0.6.0'],
  ['0.14.0', '0.15.0', '0.15.0'],
  ['0.15.0', '0.16.0', '0.16.0'],
])('%s, %s and %s run together, and a partition among them is reported', (...versions) => {
  expect(listProblems(versions)).toEqual([]);
  expect(listProblems(versions, true)).toMatchObject([{ code: 'partition' }]);
});
