import { type Finding, names } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { hasLostData, isMajority } from '../reach.ts';

/** So many voters were told of a loss that the rest can never elect a leader, as after a rollback of all nodes. */
export function outdatedMajority({ leader, nodes, source }: Observation): readonly Finding[] {
  const outdated = nodes.filter(({ report }) => report?.status.isOutdated === true);
  const rest = nodes.filter((node) => !outdated.includes(node));
  if (leader !== null || source === null || outdated.length === 0 || isMajority(rest, source.members))
    return [];
  // Nodes of 0.2.0 do not say who has told them.
  const finders = nameFinders(outdated, nodes) || 'another node';
  const [have, them] = outdated.length === 1 ? ['has', 'it'] : ['have', 'them'];
  return [
    {
      code: 'no-quorum',
      nodes: outdated,
      message: `Writes are not possible: ${names(outdated)} ${have} lost data and cannot vote. The lost data was seen by ${finders}.`,
      next: [
        {
          text: `If the lost data still exists: stop ${names(outdated)}, put it back, and start ${them} again.`,
        },
        {
          text: `Otherwise stop all nodes, including ${finders}, and continue from the best data that is left:`,
        },
        {
          local: 'recover plan',
          else: 'raft recover plan DIR DIR   # with copies of all data directories, also those of former members',
        },
        { text: `If the cluster was set up again on purpose, leave the data of ${finders} out of the plan.` },
      ],
    },
  ];
}

/** Members that were started on an older copy of their data, or without it. */
export function outdatedNodes(
  { nodes, source }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const isMember = (node: ObservedNode) => source?.members.some(({ id }) => id === node.id) === true;
  return nodes
    .filter((node) => hasLostData(node) && isMember(node) && !explained.has(node))
    .map((node) => {
      const finder = nameFinders([node], nodes);
      const evidence = finder === '' ? '' : ` The lost data was seen by ${finder}.`;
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

/** Names the nodes that have found the losses. A restored cluster may not know them: they joined after the copy was made. */
function nameFinders(outdated: readonly ObservedNode[], nodes: readonly ObservedNode[]): string {
  const ids = new Set(outdated.flatMap(({ report }) => report?.status.outdatedBy ?? []));
  return [...ids]
    .map((id) => nodes.find((node) => node.id === id)?.name ?? `node ${id} (not a member)`)
    .join(', ');
}
