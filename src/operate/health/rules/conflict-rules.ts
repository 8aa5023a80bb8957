import { suggest } from '../../../lib/text/suggestion.ts';
import type { LogConflictStats } from '../../../raft/stats.ts';
import { CONFLICT_FILE } from '../../../raft/storage/layout.ts';
import type { Finding } from '../finding.ts';
import type { Observation } from '../observation.ts';
import { suggestDivergenceRemedy } from './data-integrity-rules.ts';

/** Reports nodes that saw a leader without one of their committed entries, or two leaders in one term. */
export function findLogConflicts({ nodes }: Observation): readonly Finding[] {
  const reports = nodes.flatMap((node) => {
    const conflict = node.report?.stats.logConflict;
    return conflict === undefined ? [] : [{ node, conflict }];
  });
  if (reports.length === 0) return [];
  const findName = (id: string | undefined) => nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
  const evidence = reports.map(({ node, conflict: { leaderId, term, index, otherLeaderId } }) =>
    index === undefined
      ? `${[otherLeaderId, leaderId].map(findName).sort().join(' and ')} have both led term ${term}.`
      : `${node.name} committed entry ${index}, which ${findName(leaderId)} lacked as the leader of term ${term}.`,
  );
  const message = `Log conflict: ${[...new Set(evidence)].join(' ')} Acknowledged writes may be missing.`;
  const suggestions = [
    ...reports.map(({ node, conflict }) => describeCopy(node.name, conflict)),
    ...suggestDivergenceRemedy(),
    `If a node is still reported once the nodes agree, delete ${CONFLICT_FILE} in its data directory.`,
  ];
  return [{ code: 'log-conflict', nodes: reports.map(({ node }) => node), message, suggestions }];
}

/** Reports the copies that a rejoin or recovery has kept, because they may have the only record of a write. */
export function findKeptCopies({ nodes }: Observation): readonly Finding[] {
  return nodes.flatMap((node) =>
    (node.report?.keptCopies ?? []).map((copy) => ({
      code: 'old-writes' as const,
      nodes: [node],
      message: `${node.name} keeps old data in ${copy}, which may have committed writes that the cluster lacks.`,
      suggestions: [
        suggest('log dump', [copy], 'on its host; shows the writes in its log'),
        suggest('log state', [copy], 'also has those in its snapshot'),
        'Delete that directory once you have what you need.',
      ],
    })),
  );
}

function describeCopy(name: string, { copy, copyFailure }: LogConflictStats): string {
  if (copy !== undefined)
    return `${name} saved its side in ${copy}, in its data directory. Use that copy, because a snapshot may have replaced the live log. To recover from it, stop the node, move its directory aside, and put the copy in its place.`;
  if (copyFailure === undefined) return `${name} is copying its log and snapshots aside.`;
  return `${name} refuses snapshots, because it could not copy its log. Free disk space or fix the error, or follow the steps below. The copy is retried: ${copyFailure}`;
}
