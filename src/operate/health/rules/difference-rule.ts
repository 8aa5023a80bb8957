import { type Finding, formatNodeNames } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';

/** Reports nodes whose state machines differ although they have applied the same commands. */
export function findDivergedStates({ nodes }: Observation): readonly Finding[] {
  const differences = nodes
    .filter(isRunning)
    .flatMap(({ id, report }) =>
      report.stats.differences.map((difference) => ({ ...difference, ids: [id, difference.id] })),
    );
  if (differences.length === 0) return [];
  const countDisagreements = ({ id }: ObservedNode): number =>
    new Set(differences.filter(({ ids }) => ids.includes(id)).flatMap(({ ids }) => ids)).size;
  // An outlier differs from all other nodes, so it has the most disagreements.
  const most = Math.max(...nodes.map(countDisagreements));
  const outliers = nodes.filter((node) => countDisagreements(node) === most);
  const first = Math.max(...differences.map(({ after }) => after)) + 1;
  const last = Math.min(...differences.map(({ through }) => through));
  const [node] = outliers;
  const hasSingleOutlier = node !== undefined && outliers.length === 1;
  const subject = hasSingleOutlier
    ? `The state of ${formatNodeNames(outliers)} differs from that of the others`
    : `The states of ${formatNodeNames(outliers)} differ`;
  const message = `${subject}: a command between entries ${first} and ${last} had a different effect.`;
  const dump = {
    local: `log dump ${node?.name} --from ${first} --to ${last}   # shows these commands`,
    else: `raft log dump DIR --from ${first} --to ${last}   # shows these commands`,
  };
  const rejoin = {
    local: `node rejoin ${node?.name}   # copies the log again`,
    else: `raft node rejoin --data-dir DIR   # on the machine of ${node?.name}; copies the log again`,
  };
  return [
    { code: 'states-differ', nodes: outliers, message, next: hasSingleOutlier ? [dump, rejoin] : [dump] },
  ];
}
