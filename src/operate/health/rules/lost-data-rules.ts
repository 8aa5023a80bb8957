// Health rules for lost or diverged data: nodes that run on an older copy of their data ("outdated"), logs deleted
// under a running node, and state machines that differ.

import { type Finding, formatNodeNames } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { hasLostData, isMajority } from '../reach.ts';

/**
 * Reports that so many voters are outdated that the rest can never elect a leader, as after a rollback of all nodes.
 */
export function findOutdatedMajority({ leader, nodes, source }: Observation): readonly Finding[] {
  const outdated = nodes.filter(({ report }) => report?.status.isOutdated === true);
  const rest = nodes.filter((node) => !outdated.includes(node));
  if (leader !== null || source === null || outdated.length === 0 || isMajority(rest, source.members))
    return [];
  // Nodes of version 0.2.0 do not report which peer detected their data loss.
  const witnesses = formatWitnessNames(outdated, nodes) || 'another node';
  const [have, them] = outdated.length === 1 ? ['has', 'it'] : ['have', 'them'];
  return [
    {
      code: 'no-quorum',
      nodes: outdated,
      message: `Writes are not possible: ${formatNodeNames(outdated)} ${have} lost data and cannot vote. The lost data was seen by ${witnesses}.`,
      next: [
        {
          text: `If the lost data still exists: stop ${formatNodeNames(outdated)}, put it back, and start ${them} again.`,
        },
        {
          text: `Otherwise stop all nodes, including ${witnesses}, and continue from the best data that is left:`,
        },
        {
          local: 'recover plan',
          else: 'raft recover plan DIR DIR   # with copies of all data directories, also those of former members',
        },
        {
          text: `If the cluster was set up again on purpose, leave the data of ${witnesses} out of the plan.`,
        },
      ],
    },
  ];
}

/** Reports members that were started on an older copy of their data, or without any. */
export function findOutdatedNodes(
  { nodes, source }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const isMember = (node: ObservedNode) => source?.members.some(({ id }) => id === node.id) === true;
  return nodes
    .filter((node) => hasLostData(node) && isMember(node) && !explained.has(node))
    .map((node) => {
      const witnesses = formatWitnessNames([node], nodes);
      const evidence = witnesses === '' ? '' : ` The lost data was seen by ${witnesses}.`;
      return {
        code: 'node-outdated',
        nodes: [node],
        message: `${node.name} does not vote: it has lost data, or was restored from an older copy.${evidence}`,
        next: [
          {
            local: `node rejoin ${node.name}`,
            else: `raft node rejoin --data-dir DIR   # on the machine of ${node.name}`,
          },
        ],
      };
    });
}

/**
 * Returns the names of the nodes that detected the data loss. A restored cluster does not know those that joined
 * after the copy was made.
 */
function formatWitnessNames(outdated: readonly ObservedNode[], nodes: readonly ObservedNode[]): string {
  const ids = new Set(outdated.flatMap(({ report }) => report?.status.outdatedBy ?? []));
  return [...ids]
    .map((id) => nodes.find((node) => node.id === id)?.name ?? `node ${id} (not a member)`)
    .join(', ');
}
