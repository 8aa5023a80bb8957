import type { Finding, Suggestion } from '../finding.ts';
import { isRunning, type Observation, type RunningNode } from '../observation.ts';

/** A new node that asks to join becomes a member within this time after it starts. */
const JOIN_GRACE_MS = 10_000;

/** Reports nodes that are running but have never been part of a configuration. */
export function findNodesNotAdded({ nodes, leader, source }: Observation): readonly Finding[] {
  const isBeingAdded = (id: string): boolean =>
    source?.members.some((member) => member.id === id) === true ||
    leader?.status.configuration.waitsFor.includes(id) === true;
  return nodes
    .filter(isRunning)
    .filter(({ report: { status, stats } }) => status.members.length === 0 && stats.uptimeMs >= JOIN_GRACE_MS)
    .filter(({ report }) => !isBeingAdded(report.status.id))
    .map((node) => ({
      code: 'not-added',
      nodes: [node],
      message: `${node.name} runs, but has not been added to the cluster.`,
      next: [suggestAddingNode(node, source !== null)],
    }));
}

function suggestAddingNode({ url, report }: RunningNode, isMemberKnown: boolean): Suggestion {
  const add = `config add ${report.status.id}=${url}`;
  return isMemberKnown ? { raft: add } : { text: `raft ${add} --server URL   # the address of a member` };
}
