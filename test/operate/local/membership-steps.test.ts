import { expect, it } from 'vitest';
import { createLineLogger } from '../../../src/lib/sys/line-logger.ts';
import { MembershipSteps } from '../../../src/operate/local/membership-steps.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import { describeCoreEvent } from '../../../src/raft/runtime/telemetry/server-status.ts';

/** A report such as `a:3:12` means that node a logs the configuration at index 3, with voters 1 and 2. */
function isShown(steps: MembershipSteps, report: string): boolean {
  const [node = '', index, ids = ''] = report.split(':');
  const members = [...ids].map((id) => ({ id: nodeId(id), url: `http://node-${id}`, incarnation: null }));
  const configuration = { voters: members, oldVoters: null, learners: [] };
  const lines: string[] = [];
  createLineLogger('text', (line) => lines.push(line.trimEnd())).info(
    describeCoreEvent({ type: 'configuration', index: logIndex(Number(index)), configuration, members }, (id) =>
      node === 'a' ? `${id} (node${id})` : id,
    ),
  );
  return lines.every((line) => steps.admit({ node, line }));
}

it.each([
  ['each step once, from any node', 'a:3:12 b:3:12 b:4:2 c:3:12 c:4:2', 'a:3:12 b:4:2'],
  ["another leader's step at the same index", 'a:3:12 b:3:23 c:3:23', 'a:3:12 b:3:23'],
  ['a rollback, and the step taken again', 'a:3:1 a:6:12 a:3:1 b:6:12 a:6:12', 'a:3:1 a:6:12 a:3:1 b:6:12'],
])('a foreground cluster shows %s', (_, reports, shown) => {
  const steps = new MembershipSteps();
  expect(reports.split(' ').filter((report) => isShown(steps, report))).toEqual(shown.split(' '));
});

it('other lines are shown from every node', () => {
  const steps = new MembershipSteps();
  const line = '2027-01-01T00:00:00.000Z info removed from the cluster by the configuration at index 4';
  expect(['a', 'b'].map((node) => steps.admit({ node, line }))).toEqual([true, true]);
});
